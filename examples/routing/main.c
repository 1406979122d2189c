/* Routing by capability: three nodes with different capabilities serve calls, and one of them leaves under load.
 *
 *      routing [--kill]
 *
 * Each process counts its calls, and so does its caller, so every reply shows whether the state is intact. The pid in
 * a reply names the node that answered. With --kill the node gets no time to hand its processes over.
 *
 * Exits with 1 if a call failed, a count was wrong, or a node answered for a capability that it lacks. */
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "../wordcount/print.h"
#include "nodes.h"

enum { KINDS = 3, IDS_PER_KIND = 300, IDS = KINDS * IDS_PER_KIND, CALLERS = 30 };

static const struct kind {
    const char *capability, *id_prefix;
} kinds[KINDS] = {{"game", "match"}, {"chat", "room"}, {"payment", "wallet"}};

static struct server servers[SERVERS] = {
    {.name = "a@127.0.0.2", .capabilities = {"game"}},
    {.name = "b@127.0.0.3", .capabilities = {"game", "chat"}},
    {.name = "c@127.0.0.4", .capabilities = {"chat", "payment"}},
};

/* What is known about one process. Only its caller writes it, and the main thread reads it when no caller runs. */
static struct record {
    const char *capability;
    char id[32];
    const struct server *first, *last; /* who answered the first call, and the latest */
    uint64_t calls, count;             /* its calls, as counted by the caller and by the process */
    bool miscounted;                   /* the two have differed */
} records[IDS];

static _Atomic uint64_t calls_answered, calls_failed;
static atomic_bool keep_calling;

/* ---- Calling ---- */

static bool offers(const struct server *server, const char *capability)
{
    for (const char *const *name = server->capabilities; *name != NULL; name++)
        if (strcmp(*name, capability) == 0)
            return true;
    return false;
}

/* Returns the server with this name, or NULL if it lacks the capability. */
static const struct server *find_server(const char *name, const char *capability)
{
    for (const struct server *server = servers; server < servers + SERVERS; server++)
        if (strcmp(server->name, name) == 0 && offers(server, capability))
            return server;
    return NULL;
}

/* The request names no node, and is never retried. */
static int call_process(mesh_node *node, struct record *r)
{
    const mesh_request to = {.capability = r->capability, .id = mesh_str(r->id), .timeout_ms = PATIENCE_MS};
    mesh_result result;
    const int error = mesh_invoke(node, &to, &result, counter_count, &r->count);
    r->last = error ? NULL : find_server(result.pid.node, r->capability);
    mesh_result_release(&result);
    if (r->last == NULL) {
        if (calls_failed++ == 0)
            fprintf(stderr, "routing: a call to %s failed: %s\n", r->id,
                    error ? mesh_strerror(error) : "the wrong node answered");
        return error ? error : MESH_ENOCAPABILITY;
    }
    if (r->calls++ == 0)
        r->first = r->last;
    r->miscounted |= r->count != r->calls;
    calls_answered++;
    return MESH_OK;
}

/* A task that calls every CALLERS-th process in turn, each at least once. It ends early if a call fails. */
static int run_caller(mesh_node *node, void *first_record)
{
    int error = MESH_OK;
    do {
        for (ptrdiff_t i = (struct record *)first_record - records; i < IDS && !error; i += CALLERS)
            error = call_process(node, &records[i]);
    } while (keep_calling && !error);
    return error;
}

static int start_callers(mesh_node *node, mesh_task *callers[CALLERS])
{
    int error = MESH_OK;
    for (int i = 0; i < CALLERS && !error; i++)
        error = mesh_spawn(node, run_caller, &records[i], &callers[i]);
    return error;
}

static int finish_callers(mesh_task *callers[CALLERS])
{
    int error = MESH_OK;
    keep_calling = false;
    for (int i = 0; i < CALLERS && !error; i++)
        error = mesh_await(callers[i], 2 * PATIENCE_MS, NULL);
    return error;
}

static int call_every_process(mesh_node *node)
{
    mesh_task *callers[CALLERS];
    const int error = start_callers(node, callers);
    return error ? error : finish_callers(callers);
}

/* What happened between the signal to a server and its end. */
struct departure {
    bool clean; /* it exited with 0 */
    uint64_t duration_ns, answered;
};

static int stop_under_load(mesh_node *node, struct server *server, int signal_number, struct departure *d)
{
    mesh_task *callers[CALLERS];
    const uint64_t under_way = calls_answered + IDS;
    keep_calling = true;
    const int error = start_callers(node, callers);
    if (error)
        return error;
    while (calls_answered < under_way && calls_failed == 0) /* each call has a deadline */
        usleep(1000);
    const uint64_t from_ns = print_clock_ns(), answered_before = calls_answered;
    d->clean = nodes_stop(server, signal_number);
    d->duration_ns = print_clock_ns() - from_ns;
    d->answered = calls_answered - answered_before;
    return finish_callers(callers);
}

/* ---- Reporting ---- */

/* Prints how many ids of each capability each running server has answered for. */
static void report_placement(void)
{
    printf("  %-13s %8s", "node", "OS pid");
    for (int k = 0; k < KINDS; k++)
        printf(" %9s", kinds[k].capability);
    for (const struct server *server = servers; server < servers + SERVERS; server++) {
        if (server->pid == 0)
            continue;
        printf("\n  %-13s %8d", server->name, (int)server->pid);
        for (int k = 0; k < KINDS; k++) {
            int ids = 0;
            for (const struct record *r = records; r < records + IDS; r++)
                ids += r->last == server && r->capability == kinds[k].capability;
            if (offers(server, kinds[k].capability))
                printf(" %5d ids", ids);
            else
                printf(" %9s", "-");
        }
    }
    putchar('\n');
}

/* Returns whether the departure went unnoticed by the callers. */
static bool report_departure(const struct departure *d)
{
    char a[PRINT_NUMBER_SIZE], b[PRINT_NUMBER_SIZE];
    const struct record *example = NULL;
    int moved = 0, intact = 0;
    for (const struct record *r = records; r < records + IDS; r++) {
        intact += r->last != NULL && !r->miscounted;
        if (r->last != NULL && r->last != r->first && moved++ == 0)
            example = r;
    }
    putchar('\n');
    print_fact("moved", "%d processes, and the node was gone in %.0f ms", moved, (double)d->duration_ns / 1e6);
    if (example != NULL)
        print_fact("for example", "\"%s\" from %.1s to %.1s: count %s after %s calls", example->id,
                   example->first->name, example->last->name, print_number(example->count, a),
                   print_number(example->calls, b));
    print_fact("calls answered", "%s, of which %s while it left", print_number(calls_answered, a),
               print_number(d->answered, b));
    print_fact("calls failed", "%s", print_number(calls_failed, a));
    print_fact("state kept", "%d of %d processes counted each call once", intact, IDS);
    return d->clean && calls_failed == 0 && intact == IDS;
}

/* ---- The demo ---- */

static int show_routing(mesh_node *node)
{
    for (int i = 0; i < IDS; i++) {
        const struct kind *kind = &kinds[i / IDS_PER_KIND];
        records[i].capability = kind->capability;
        snprintf(records[i].id, sizeof records[i].id, "%s-%d", kind->id_prefix, i % IDS_PER_KIND + 1);
    }
    print_heading("Three nodes with different capabilities");
    printf("  Each node is a program of its own, and they talk over TCP. A call names a\n"
           "  capability and an id, and Mesh routes it to a node with that capability.\n\n");
    const int error = call_every_process(node);
    if (!error)
        report_placement();
    return error;
}

static int show_departure(mesh_node *node, int signal_number, bool *unnoticed)
{
    struct departure departure;
    print_heading(signal_number == SIGKILL ? "Node b is killed under load" : "Node b leaves under load");
    printf("  It gets %s while %d callers keep calling all ids, without retries.\n\n",
           signal_number == SIGKILL ? "SIGKILL" : "SIGTERM", CALLERS);
    int error = stop_under_load(node, &servers[1], signal_number, &departure);
    error = error ? error : call_every_process(node);
    if (error)
        return error;
    report_placement();
    *unnoticed = report_departure(&departure);
    puts(*unnoticed ? "\nNode b handed its processes over with their state, and no call failed."
                    : "\nNode b did not leave cleanly.");
    puts("To survive kill -9, a process must be durable: see `make demo-durable`.");
    return MESH_OK;
}

int main(int argc, char **argv)
{
    const bool kills = argc == 2 && strcmp(argv[1], "--kill") == 0;
    if (argc > 1 && !kills) {
        fputs("usage: routing [--kill]\n", stderr);
        return 2;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    bool unnoticed = false;
    mesh_node *node = nodes_start(servers);
    if (node != NULL) {
        int error = show_routing(node);
        error = error ? error : show_departure(node, kills ? SIGKILL : SIGTERM, &unnoticed);
        if (error)
            fprintf(stderr, "routing: %s\n", mesh_strerror(error));
        mesh_node_stop(node);
    }
    for (int i = 0; i < SERVERS; i++)
        nodes_stop(&servers[i], SIGKILL); /* their states are no longer needed */
    return print_done() && unnoticed ? 0 : 1;
}
