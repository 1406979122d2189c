/* Runs a command with the address of a private PostgreSQL server as an additional last argument, and then removes the
 * server. It is a program of its own because the server's helpers use the inside of this release's library. */
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "support/bench.h"
#include "support/database.h"

int main(int argc, char **argv)
{
    if (argc < 2)
        bench_die("usage: with_database PROGRAM [ARGUMENT...]");
    if (!database_is_installed())
        bench_skip("PostgreSQL is not installed");
    char *address = strdup(bench_start_database());
    memmove(argv, argv + 1, (size_t)(argc - 1) * sizeof *argv);
    argv[argc - 1] = address;
    pid_t child;
    int status = 0;
    const bool ran = address != NULL && posix_spawn(&child, argv[0], NULL, NULL, argv, environ) == 0 &&
                     waitpid(child, &status, 0) == child;
    bench_stop_database();
    free(address);
    if (!ran || !WIFEXITED(status))
        bench_die("%s did not start, or a signal ended it", argv[0]);
    return WEXITSTATUS(status);
}
