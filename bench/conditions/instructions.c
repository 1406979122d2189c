/* Benchmark typed_state: the instructions of a durable step for each byte of a typed state, in all threads.
 *
 * It runs typed_state.cpp under callgrind twice. The difference leaves out the start and the end of that program. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conditions.h"

enum { FEW_STEPS = 2, MORE_STEPS = 22, NOT_FOUND = 127 };

struct counted_run {
    double instructions, bytes;
};

static _Noreturn void exec_counted(const struct bench_store_node *b, int steps, int out)
{
    char program[sizeof b->folder + 32], number[16];
    snprintf(program, sizeof program, "%s/../typed_state", b->folder);
    snprintf(number, sizeof number, "%d", steps);
    dup2(out, STDOUT_FILENO);
    execlp("valgrind", "valgrind", "-q", "--tool=callgrind", "--callgrind-out-file=/dev/stdout", program, b->file,
           number, (char *)NULL);
    _exit(NOT_FOUND);
}

static void read_label(const char *line, const char *label, double *value)
{
    if (strncmp(line, label, strlen(label)) == 0)
        *value = strtod(line + strlen(label), NULL);
}

static struct counted_run count_steps(int steps)
{
    struct counted_run run = {0, 0};
    struct bench_store_node b;
    int ends[2], status = -1;
    bench_store_node_make(&b, NULL);
    const pid_t child = pipe(ends) == 0 ? fork() : -1;
    if (child == 0)
        exec_counted(&b, steps, ends[1]);
    FILE *from = child > 0 ? fdopen(ends[0], "r") : NULL;
    if (from == NULL)
        bench_die("cannot start a second program");
    close(ends[1]);
    for (char line[256]; fgets(line, sizeof line, from) != NULL;) {
        read_label(line, "bytes:", &run.bytes);
        read_label(line, "summary:", &run.instructions);
    }
    fclose(from);
    waitpid(child, &status, 0);
    bench_store_node_remove(&b);
    if (WIFEXITED(status) && WEXITSTATUS(status) == NOT_FOUND)
        bench_skip("valgrind or typed_state is missing");
    if (status != 0 || run.bytes == 0 || run.instructions == 0)
        bench_die("typed_state has failed under callgrind");
    return run;
}

void bench_typed_state(const struct bench_options *options)
{
    (void)options;
    const struct counted_run few = count_steps(FEW_STEPS), more = count_steps(MORE_STEPS);
    bench_report("typed_state", (more.instructions - few.instructions) / (MORE_STEPS - FEW_STEPS) / more.bytes,
                 "count");
}
