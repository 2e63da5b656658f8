namespace Patroni.Raft.Tests.Shared;

/// <summary>A preloaded library that delays name lookups and Raft fsyncs in agents, and checkpoints and replay in PostgreSQL.</summary>
internal sealed class SlowCalls(string root)
{
    private const string Source = """
        #define _GNU_SOURCE
        #include <dlfcn.h>
        #include <errno.h>
        #include <netdb.h>
        #include <stdio.h>
        #include <string.h>
        #include <time.h>
        #include <unistd.h>

        static void delay(const char *path) {
            int milliseconds = 0;
            FILE *file = fopen(path, "re");
            if (!file) return;
            if (fscanf(file, "%d", &milliseconds) != 1) milliseconds = 0;
            fclose(file);
            struct timespec left = { milliseconds / 1000, milliseconds % 1000 * 1000000L };
            while (milliseconds && nanosleep(&left, &left) && errno == EINTR) { }
        }

        static void *lookup(void *library, const char *name) {
            return ((__typeof__(dlsym) *)dlvsym(RTLD_NEXT, "dlsym", "GLIBC_2.34"))(library, name);
        }

        static int is_in(const char *directory, int fd) {
            char link[64], path[4096] = "";
            snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
            return readlink(link, path, sizeof path - 1) > 0 && strstr(path, directory);
        }

        static int flush(const char *function, int fd) {
            if (is_in("/raft/", fd)) delay(ROOT "/slow-fsync");
            return ((int (*)(int))lookup(RTLD_NEXT, function))(fd);
        }

        int fsync(int fd) { return flush("fsync", fd); }
        int fdatasync(int fd) { return flush("fdatasync", fd); }

        /* PostgreSQL writes the title of a process over its argv[0]. */
        ssize_t pwrite(int fd, const void *data, size_t size, off_t offset) {
            if (strstr(program_invocation_name, ": checkpointer") && is_in("/PG_", fd)) delay(ROOT "/slow-checkpoint");
            return pwrite64(fd, data, size, offset);
        }

        ssize_t pread(int fd, void *data, size_t size, off_t offset) {
            if (strstr(program_invocation_name, ": startup") && is_in("/pg_wal/", fd)) delay("../slow-replay");
            return pread64(fd, data, size, offset);
        }

        /* .NET looks up imported functions in libc itself, which would bypass the preloaded ones. */
        void *dlsym(void *library, const char *name) {
            return !strcmp(name, "fsync") ? fsync : !strcmp(name, "fdatasync") ? fdatasync : lookup(library, name);
        }

        int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
            if (name && !strcmp(name, "localhost")) delay(ROOT "/slow-lookup");
            return ((__typeof__(getaddrinfo) *)lookup(RTLD_NEXT, "getaddrinfo"))(name, service, hints, found);
        }
        """;

    /// <summary>Call this before the agents start.</summary>
    public static async Task<SlowCalls> InstallAsync(ICluster cluster)
    {
        string root = cluster.Root;
        await File.WriteAllTextAsync(Path.Combine(root, "slow.c"), Source);
        Printed built = await Product.RunProgramAsync(root, "cc", ["-shared", "-fPIC", $"-DROOT=\"{root}\"", "-o", "slow.so", "slow.c"]);
        if (built.ExitCode != 0) throw new InvalidOperationException($"cc cannot build slow.c: {built}");
        foreach (HarnessNode node in cluster.Nodes) node.Prefix = [.. node.Prefix, "env", $"LD_PRELOAD={root}/slow.so"];
        return new(root);
    }

    public void DelayFsyncs(int milliseconds) => File.WriteAllText(Path.Combine(root, "slow-fsync"), $"{milliseconds}");

    /// <summary>Delays each page that a checkpointer writes to a tablespace outside the data directory.</summary>
    public void DelayTablespaceCheckpoints(int milliseconds) => File.WriteAllText(Path.Combine(root, "slow-checkpoint"), $"{milliseconds}");

    /// <summary>Delays each WAL page that one node reads for replay.</summary>
    public static void DelayWalReads(HarnessNode node, int milliseconds) =>
        File.WriteAllText(Path.Combine(Path.GetDirectoryName(node.DataDirectory)!, "slow-replay"), $"{milliseconds}");

    public void DelayLookups(int milliseconds) => File.WriteAllText(Path.Combine(root, "slow-lookup"), $"{milliseconds}");
}
