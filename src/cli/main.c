/* Entry point of the `mesh` program: looks up the subcommand and passes it the remaining arguments. */
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <mesh/version.h>

#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"
#include "cli/config/command_line.h"
#include "cli/text/screen.h"
#include "cli/text/secrets.h"
#include "cli/text/terminal.h"
#include "cli/text/text.h"

enum { MAIN_GROUP_MAX = 9 };

static const struct {
    const char *heading;
    const struct command *commands[MAIN_GROUP_MAX + 1]; /* NULL-terminated */
} main_groups[] = {
    {"Develop", {&command_new, &command_dev, &command_shell, &command_describe, &command_check, &command_token}},
    {"Run nodes",
     {&command_run, &command_check_config, &command_reload, &command_drain, &command_certificates, &command_epmd}},
    {"Observe a cluster",
     {&command_doctor, &command_nodes, &command_capabilities, &command_ring, &command_stats, &command_ps, &command_top,
      &command_log, &command_dashboard}},
    {"Work with processes",
     {&command_call, &command_cast, &command_show, &command_ids, &command_letters, &command_activate, &command_forget}},
    {"Maintain a store",
     {&command_tables, &command_backup, &command_export, &command_import, &command_rescue, &command_reclaim}},
};

static void main_usage(FILE *to)
{
    fputs("usage: mesh COMMAND [FLAGS]\n", to);
    for (size_t i = 0; i < ARRAY_LENGTH(main_groups); i++) {
        fprintf(to, "\n%s:\n", main_groups[i].heading);
        for (const struct command *const *c = main_groups[i].commands; *c != NULL; c++)
            fprintf(to, "  %-14s %s\n", (*c)->name, (*c)->summary);
    }
    fputs("\nSee 'mesh COMMAND --help' for details, and 'mesh --version' for the version.\n"
          "Exit codes: 0 success, 1 failure, 2 invalid command line or configuration\n",
          to);
}

static int main_help(const struct command *command)
{
    char *text = NULL;
    size_t len = 0;
    FILE *to = text_check_alloc(open_memstream(&text, &len));
    invocation_help(command, to);
    fclose(to);
    text_wrap(text, terminal_is(stdout) ? screen_size().width : SIZE_MAX, stdout);
    free(text);
    return command_finish(command, EXIT_DONE);
}

/* Looks for --help or -h before any "--". */
static bool main_has_help_flag(int count, char **words)
{
    bool wants = false;
    for (int i = 0; i < count && strcmp(words[i], "--") != 0 && !wants; i++)
        wants = strcmp(words[i], "--help") == 0 || strcmp(words[i], "-h") == 0;
    return wants;
}

/* Prints an error and returns NULL if there is no such command. */
static const struct command *main_find(const char *word)
{
    struct suggestion suggestion;
    suggestion_init(&suggestion, word);
    for (size_t i = 0; i < ARRAY_LENGTH(main_groups); i++)
        for (const struct command *const *c = main_groups[i].commands; *c != NULL; c++) {
            if (strcmp((*c)->name, word) == 0)
                return *c;
            suggestion_consider(&suggestion, (*c)->name);
        }
    fprintf(stderr, "mesh: unknown %s %s", word[0] == '-' ? "flag" : "command", secrets_quote(word, strlen(word)).text);
    if (suggestion.best)
        fprintf(stderr, "; did you mean %s?", suggestion.best);
    fputs("\nSee 'mesh --help' for a list of commands.\n", stderr);
    return NULL;
}

/* ---- The duties of PID 1, which the program is in a container ---- */

/* The kernel discards a signal for PID 1 unless it has a handler, so neither SIGTERM nor abort() would end a command.
 * PID 1 also inherits every orphan, and must collect its status without taking that of a module's own child. The
 * command therefore runs in a child, where all is as usual. The parent receives all signals synchronously. */

/* Collects all processes that have ended, and exits if the command is among them. */
static void main_reap(pid_t command)
{
    int status;
    for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) > 0;)
        if (ended == command)
            _exit(WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
}

/* Whether the command has already received a signal itself. A terminal signals the whole process group, as for Ctrl-C.
 * Only its hangup goes to the session's leader alone. */
static bool main_has_reached_command(const siginfo_t *info)
{
    return info->si_code == SI_KERNEL && info->si_signo != SIGHUP;
}

static _Noreturn void main_supervise(pid_t command, const sigset_t *blocked)
{
    for (;;) {
        siginfo_t info;
        const int number = sigwaitinfo(blocked, &info);
        if (number == SIGCHLD)
            main_reap(command);
        else if (number > 0 && !main_has_reached_command(&info))
            (void)kill(command, number);
    }
}

/* Does nothing unless this is PID 1, and then returns only in a child. The parent forwards signals, collects orphans,
 * and exits with the child's code, or with 128 plus the signal that ended it. Call it before any thread or output.
 * Returns false with errno set if there can be no child. */
static bool main_leave_pid_1(void)
{
    if (getpid() != 1)
        return true;
    sigset_t all, before;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before);
    signal(SIGCHLD, SIG_DFL); /* if it were ignored, no status could be collected */
    signal(SIGTSTP, SIG_IGN); /* no shell would resume the command after Ctrl-Z */
    const pid_t command = fork();
    if (command > 0)
        main_supervise(command, &all);
    sigprocmask(SIG_SETMASK, &before, NULL);
    return command == 0;
}

/* ---- The start ---- */

/* Occupies closed standard descriptors, which sockets and files would otherwise get. Writes to them still fail. */
static void main_reserve_descriptors(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
        if (fcntl(fd, F_GETFD) < 0)
            (void)open("/dev/null", O_RDONLY);
}

static int main_run(int argc, char **argv)
{
    main_reserve_descriptors();
    if (!main_leave_pid_1()) {
        perror("mesh: cannot start the command as a child of PID 1");
        return EXIT_FAILED;
    }
    text_use_utf8();
    if (argc < 2) {
        main_usage(stderr);
        return EXIT_USAGE;
    }
    const char *word = argv[1];
    if (strcmp(word, "help") == 0 && argc == 3) { /* as in git, `help COMMAND` means `COMMAND --help` */
        word = argv[2];
        argv[2] = "--help";
    }
    if (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0 || strcmp(word, "help") == 0) {
        main_usage(stdout);
        return fflush(stdout) == 0 ? EXIT_DONE : EXIT_FAILED;
    }
    if (strcmp(word, "--version") == 0) {
        puts("mesh " MESH_VERSION_STRING);
        return fflush(stdout) == 0 ? EXIT_DONE : EXIT_FAILED;
    }
    const struct command *command = main_find(word);
    if (command == NULL)
        return EXIT_USAGE;
    return main_has_help_flag(argc - 2, argv + 2) ? main_help(command) : invocation_run(command, argc - 2, argv + 2);
}

int main(int argc, char **argv)
{
    char **words = command_line_take(argc, argv);
    const int code = main_run(argc, words);
    free(words);
    return code;
}
