namespace Patroni.Raft.Tests.Shared;

/// <summary>A preloaded library that delays name lookups, and fsyncs in Raft directories, in the agents of a cluster.</summary>
internal sealed class SlowCalls(string root)
{
    private const string Source = """
        #define _GNU_SOURCE
        #include <dlfcn.h>
        #include <netdb.h>
        #include <stdio.h>
        #include <string.h>
        #include <unistd.h>

        static void delay(const char *path) {
            int milliseconds = 0;
            FILE *file = fopen(path, "re");
            if (!file) return;
            if (fscanf(file, "%d", &milliseconds) == 1) usleep(1000 * milliseconds);
            fclose(file);
        }

        static void *lookup(void *library, const char *name) {
            return ((__typeof__(dlsym) *)dlvsym(RTLD_NEXT, "dlsym", "GLIBC_2.34"))(library, name);
        }

        static int flush(const char *function, int fd) {
            char link[64], path[4096] = "";
            snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
            if (readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/raft/")) delay(ROOT "/slow-fsync");
            return ((int (*)(int))lookup(RTLD_NEXT, function))(fd);
        }

        int fsync(int fd) { return flush("fsync", fd); }
        int fdatasync(int fd) { return flush("fdatasync", fd); }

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
        foreach (HarnessNode node in cluster.Nodes) node.Prefix = ["env", $"LD_PRELOAD={root}/slow.so"];
        return new(root);
    }

    public void DelayFsyncs(int milliseconds) => File.WriteAllText(Path.Combine(root, "slow-fsync"), $"{milliseconds}");

    public void DelayLookups(int milliseconds) => File.WriteAllText(Path.Combine(root, "slow-lookup"), $"{milliseconds}");
}
