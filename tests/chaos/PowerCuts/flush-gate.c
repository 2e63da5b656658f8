/* Preloaded into the product. Before each flush, it sends "THREAD CALL PATH" to the socket GATE, and waits until the
   test closes the connection. While that socket does not exist, it does nothing. See FlushGate.cs. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

static void announce(const char *call, int fd) {
    /* PostgreSQL and its tools inherit the library. */
    const char *program = program_invocation_short_name;
    if (strcmp(program, "patroni-raft") && strcmp(program, "dotnet")) return;
    struct sockaddr_un address = { .sun_family = AF_UNIX, .sun_path = GATE };
    char link[64], path[1024] = "", message[1100];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    int gate = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    if (readlink(link, path, sizeof path - 1) > 0 && connect(gate, (struct sockaddr *)&address, sizeof address) == 0) {
        send(gate, message, snprintf(message, sizeof message, "%d %s %s", gettid(), call, path), MSG_NOSIGNAL);
        while (read(gate, message, 1) < 0 && errno == EINTR) continue;
    }
    close(gate);
}

int fsync(int fd) { announce("fsync", fd); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { announce("fdatasync", fd); return syscall(SYS_fdatasync, fd); }
int syncfs(int fd) { announce("syncfs", fd); return syscall(SYS_syncfs, fd); }

/* .NET looks its imports up in libc itself, which would bypass the functions above. */
void *dlsym(void *library, const char *name) {
    if (!strcmp(name, "fsync")) return fsync;
    if (!strcmp(name, "fdatasync")) return fdatasync;
    if (!strcmp(name, "syncfs")) return syncfs;
    return ((__typeof__(dlsym) *)dlvsym(RTLD_NEXT, "dlsym", "GLIBC_2.34"))(library, name);
}
