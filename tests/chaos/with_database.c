/* Runs a program with a private PostgreSQL server, whose address is appended to the program's arguments.
 *
 *    with_database PROGRAM [WORD...]
 *
 * Exits with the program's exit code, or with 1 if the server cannot start or the program is killed. SIGTERM,
 * which is meant for the whole process group, removes the server without waiting for the program. */
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "support/database.h"

int main(int argc, char **argv)
{
    struct database database;
    int status = -1;
    if (argc < 2) {
        fputs("usage: with_database PROGRAM [WORD...]\n", stderr);
        return 2;
    }
    sigset_t signals, before;
    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    sigaddset(&signals, SIGTERM);
    sigprocmask(SIG_BLOCK, &signals, &before); /* the server sets its own signal mask */
    const char *address = database_create(&database, true) ? database_address(&database, DATABASE_DIRECT) : NULL;
    const char **words = calloc((size_t)argc + 1, sizeof *words);
    for (int i = 1; words != NULL && i < argc; i++)
        words[i - 1] = argv[i];
    if (address != NULL && words != NULL) {
        words[argc - 1] = address;
        const pid_t pid = fork();
        if (pid == 0) {
            sigprocmask(SIG_SETMASK, &before, NULL);
            execv(argv[1], (char *const *)(uintptr_t)words);
            perror(argv[1]);
            _exit(127);
        }
        while (pid > 0 && waitpid(pid, &status, WNOHANG) == 0 && sigwaitinfo(&signals, NULL) != SIGTERM)
            continue;
    }
    database_remove(&database);
    free(words);
    return WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}
