/* reaper COMMAND…: runs a command, and then ends and reports the processes that it has left behind. The exit status is
 * the command's. After SIGINT, SIGTERM, SIGHUP or the death of its own parent, it ends the command as well.
 *
 * As a subreaper it inherits every orphan among its descendants, daemons included. It signals only its own children,
 * whose pids cannot be reused before it has waited for them, so it never hits a process of another run. */
#include <dirent.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum {
    REAPER_POLL_MS = 20,
    REAPER_GRACE_MS = 3000, /* the time that a process gets to end by itself, and again after SIGTERM */
    REAPER_KILL_MS = 200,   /* the wait after SIGKILL, by which the victims' children become ours */
    REAPER_MAX_KILLS = 25,  /* a limit, because a process of another user cannot be killed */
    REAPER_SIGNAL_STATUS = 128,
};

/* Reads /proc/PID/FILE as records that end with `separator`. Copies the rest of the first that begins with `prefix`,
 * and leaves `out` unchanged if there is none. */
static void reaper_read(pid_t pid, const char *file, int separator, const char *prefix, char *out, size_t size)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/%s", pid, file);
    FILE *stream = fopen(path, "r");
    if (stream == NULL)
        return;
    char *record = NULL;
    size_t capacity = 0;
    while (getdelim(&record, &capacity, separator, stream) > 0) {
        if (strncmp(record, prefix, strlen(prefix)) == 0) {
            const char *rest = record + strlen(prefix);
            snprintf(out, size, "%.*s", (int)strcspn(rest, "\n"), rest);
            break;
        }
    }
    free(record);
    fclose(stream);
}

static void reaper_signal_children(int number, const char *verb)
{
    DIR *processes = opendir("/proc");
    if (processes == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(processes)) != NULL;) {
        const pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
        if (pid <= 0 || waitpid(pid, NULL, WNOHANG) != 0)
            continue; /* not a running child */
        char program[32] = "?", test[128] = "this run";
        reaper_read(pid, "comm", '\n', "", program, sizeof program);
        reaper_read(pid, "environ", '\0', "MESH_TEST_NAME=", test, sizeof test);
        fprintf(stderr, "Left behind by %s: %s, pid %d, %s\n", test, program, pid,
                kill(pid, number) == 0 ? verb : "which cannot be ended");
    }
    closedir(processes);
}

/* Returns whether all children have ended in time. */
static bool reaper_await_children(int timeout_ms)
{
    for (int waited_ms = 0; waited_ms < timeout_ms;) {
        const pid_t ended = waitpid(-1, NULL, WNOHANG);
        if (ended < 0)
            return true;
        if (ended == 0) {
            nanosleep(&(struct timespec){.tv_nsec = REAPER_POLL_MS * 1000000L}, NULL);
            waited_ms += REAPER_POLL_MS;
        }
    }
    return false;
}

static void reaper_end_children(void)
{
    if (reaper_await_children(REAPER_GRACE_MS))
        return;
    reaper_signal_children(SIGTERM, "terminated");
    for (int i = 0; i < REAPER_MAX_KILLS && !reaper_await_children(i == 0 ? REAPER_GRACE_MS : REAPER_KILL_MS); i++)
        reaper_signal_children(SIGKILL, "killed");
}

/* Waits for the command to end, or for a signal, which it passes on. Returns an exit status as a shell would. */
static int reaper_await_command(pid_t command, const sigset_t *signals)
{
    for (;;) {
        const int number = sigwaitinfo(signals, NULL);
        if (number > 0 && number != SIGCHLD) {
            kill(command, number);
            return REAPER_SIGNAL_STATUS + number;
        }
        int status = 0;
        for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) > 0;)
            if (ended == command)
                return WIFEXITED(status) ? WEXITSTATUS(status) : REAPER_SIGNAL_STATUS + WTERMSIG(status);
    }
}

/* A signal that the caller ignores, as nohup does, stays ignored. */
static void reaper_add_unless_ignored(sigset_t *signals, int number)
{
    struct sigaction action;
    if (sigaction(number, NULL, &action) == 0 && action.sa_handler != SIG_IGN)
        sigaddset(signals, number);
}

int main(int argc, char **argv)
{
    if (argc < 2) {
        fputs("usage: reaper COMMAND...\n", stderr);
        return 2;
    }
    sigset_t signals, before;
    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    sigaddset(&signals, SIGTERM);
    reaper_add_unless_ignored(&signals, SIGINT);
    reaper_add_unless_ignored(&signals, SIGHUP);
    sigprocmask(SIG_BLOCK, &signals, &before);
    if (prctl(PR_SET_CHILD_SUBREAPER, 1) != 0 || prctl(PR_SET_PDEATHSIG, SIGTERM) != 0)
        perror("reaper: processes may be left behind: prctl"); /* this happens under qemu, for example */

    const pid_t command = fork();
    if (command == 0) {
        sigprocmask(SIG_SETMASK, &before, NULL);
        execvp(argv[1], argv + 1);
    }
    if (command <= 0) {
        perror(argv[1]);
        return 127;
    }
    signal(SIGPIPE, SIG_IGN); /* Ctrl-C may end the reader of the report */
    const int status = reaper_await_command(command, &signals);
    reaper_end_children();
    return status;
}
