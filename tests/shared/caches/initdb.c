/* A preloaded library that hands each run of initdb to the script SCRIPT, with the path of the real program. */
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

__attribute__((constructor)) static void redirect(int count, char **arguments) {
    if (strcmp(program_invocation_short_name, "initdb") != 0) return;
    char *command[count + 3];
    command[0] = SCRIPT;
    command[1] = CACHE;
    command[2] = realpath("/proc/self/exe", NULL);
    memcpy(command + 3, arguments + 1, count * sizeof *arguments);
    unsetenv("LD_PRELOAD");
    execv(SCRIPT, command);
}
