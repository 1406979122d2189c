/* The nodes and the load of the scenario `poison`: see poison_cluster.h. */
#include "poison_cluster.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/util/clock.h"
#include "base/util/threads/wait.h"

enum { CALLER, TICK_NS = 8000000, STOOD_STILL_NS = 1000000000, RPC_MS = 500, ID_SIZE = 24 };

static const char *const work[] = {"work", NULL}, *const served[] = {"work,shards=256", NULL};

static mesh_node *caller_of(const struct poison_cluster *c)
{
    return c->run.load.nodes[0];
}

/* Starts a call whose reply is a number. If it is refused at once, `done` gets that error. */
static void begin_call(struct poison_cluster *c, mesh_request *request, const char *message, mesh_done_fn done,
                       void *context)
{
    mesh_buf payload;
    mesh_buf_init(&payload);
    int error = mesh_parse(message, strlen(message), &payload, NULL);
    request->capability = work[0];
    request->payload = mesh_buf_term(&payload);
    request->timeout_ms = POISON_PATIENCE_MS;
    error = error ? error : mesh_call_async(caller_of(c), request, done, context);
    if (error != MESH_OK)
        done(context, error, NULL);
    mesh_buf_fini(&payload);
}

/* ---- The load ---- */

/* Stores the outcome of a call. A relay reports the error of its own call as a negative number. */
static void on_reply(void *context, int error, const mesh_result *result)
{
    struct poison_counter *counter = context;
    counter->error = error ? error : mesh_match(result->value, "~i", &counter->value);
    if (counter->error == MESH_OK && counter->value < 0)
        counter->error = (int)-counter->value;
    counter->is_new = true;
    atomic_store(&counter->busy, false);
}

static bool is_durable(size_t index)
{
    return index % 2 == 0;
}

static void count_reply(struct poison_cluster *c, size_t index)
{
    struct poison_counter *counter = &c->counters[index];
    if (atomic_load(&counter->busy) || !counter->is_new)
        return;
    counter->is_new = false;
    c->counts.calls++;
    if (counter->error != MESH_OK) {
        fprintf(c->run.load.log, "the call to counter %zu has failed with %s\n", index,
                mesh_error_name(counter->error));
        c->counts.failed++;
        counter->unsure++;
        return;
    }
    const int64_t least = counter->known + 1, most = least + counter->unsure;
    if (counter->value < least)
        *(is_durable(index) ? &c->counts.lost_durable : &c->counts.lost_plain) += (uint64_t)(least - counter->value);
    /* A counter without durability may go back to a snapshot, and later on to a state that another node had. */
    if (counter->value > most && (is_durable(index) || c->setup.crash_reports))
        c->counts.repeated += (uint64_t)(counter->value - most);
    counter->known = counter->value;
    counter->unsure = 0;
}

/* Every third counter is called through a process, so that the serving nodes make calls too. */
static void call_counter(struct poison_cluster *c, size_t index)
{
    char id[ID_SIZE], relay[ID_SIZE], message[64] = ":add";
    mesh_request request = {.module = is_durable(index) ? "Saved" : "Plain"};
    if (atomic_load(&c->counters[index].busy))
        return;
    count_reply(c, index);
    snprintf(id, sizeof id, "counter%zu", index);
    request.id = mesh_str(id);
    if (index % 3 == 0) {
        snprintf(message, sizeof message, "{\"%s\", \"%s\"}", request.module, id);
        snprintf(relay, sizeof relay, "relay%zu", index);
        request = (mesh_request){.module = "Relay", .id = mesh_str(relay)};
    }
    atomic_store(&c->counters[index].busy, true);
    begin_call(c, &request, message, on_reply, &c->counters[index]);
}

/* ---- The nodes ---- */

static void tend_node(struct poison_cluster *c, size_t node, uint64_t now_ns)
{
    struct fleet *f = &c->run.fleet;
    const uint32_t pid = (uint32_t)f->nodes[node].pid;
    if (pid == 0 && now_ns >= c->restart_ns[node]) {
        f->faults += !fleet_launch(f, node);
    } else if (pid != 0 && fleet_has_crashed(f, node)) {
        if (c->death_count < POISON_DEATHS_MAX)
            c->dead[c->death_count++] = pid;
        c->restart_ns[node] = now_ns + c->setup.restart_ms * UINT64_C(1000000);
    } else {
        fleet_poll_ready(f, node);
    }
}

void poison_cluster_tick(struct poison_cluster *c)
{
    wait_ns(TICK_NS);
    const uint64_t now_ns = clock_now_ns();
    if (c->tick_ns != 0 && now_ns - c->tick_ns > c->stall_ns)
        c->stall_ns = now_ns - c->tick_ns;
    c->tick_ns = now_ns;
    for (size_t node = CALLER + 1; node < c->run.fleet.count; node++)
        tend_node(c, node, now_ns);
    for (size_t i = 0; i < POISON_COUNTERS; i++)
        count_reply(c, i);
    call_counter(c, c->turn++ % POISON_COUNTERS);
}

static bool all_serve(const struct poison_cluster *c)
{
    for (size_t node = CALLER + 1; node < c->run.fleet.count; node++)
        if (!atomic_load(&c->run.fleet.nodes[node].serves))
            return false;
    mesh_names *names = NULL;
    const bool all = mesh_nodes_for(caller_of(c), work[0], &names) == MESH_OK && names->count == c->setup.nodes;
    mesh_names_free(names);
    return all;
}

/* Calls every counter once more. Returns whether all have answered. */
static bool all_answer(struct poison_cluster *c)
{
    bool answered = true;
    for (size_t i = 0; i < POISON_COUNTERS; i++) {
        while (atomic_load(&c->counters[i].busy)) /* this ends, because each call has a timeout */
            poison_cluster_tick(c);
        call_counter(c, i);
    }
    for (size_t i = 0; i < POISON_COUNTERS; i++) {
        while (atomic_load(&c->counters[i].busy))
            poison_cluster_tick(c);
        count_reply(c, i);
        answered = answered && c->counters[i].unsure == 0;
    }
    return answered;
}

bool poison_cluster_settle(struct poison_cluster *c)
{
    const uint64_t until_ns = clock_now_ns() + POISON_PATIENCE_MS * UINT64_C(1000000);
    do {
        poison_cluster_tick(c);
        if (all_serve(c) && all_answer(c) && all_serve(c))
            return true;
    } while (clock_now_ns() < until_ns);
    return false;
}

void poison_cluster_call_crowd(struct poison_cluster *c)
{
    enum { WINDOW = 500 };
    struct poison_counter window[WINDOW];
    c->crowd_value++;
    for (uint32_t first = 0; first < c->setup.crowd; first += WINDOW) {
        const uint32_t count = c->setup.crowd - first < WINDOW ? c->setup.crowd - first : WINDOW;
        for (uint32_t i = 0; i < count; i++) {
            char id[ID_SIZE];
            snprintf(id, sizeof id, "crowd%" PRIu32, first + i);
            window[i] = (struct poison_counter){.busy = true};
            begin_call(c, &(mesh_request){.module = "Plain", .id = mesh_str(id)}, ":add", on_reply, &window[i]);
        }
        for (const struct poison_counter *counter = window; counter < window + count; counter++) {
            while (atomic_load(&counter->busy)) /* this ends, because each call has a timeout */
                poison_cluster_tick(c);
            c->counts.calls++;
            c->counts.failed += counter->error != MESH_OK;
            c->counts.lost_plain += counter->error == MESH_OK && counter->value < c->crowd_value;
            c->counts.repeated += counter->error == MESH_OK && counter->value > c->crowd_value;
        }
    }
}

int poison_cluster_call(struct poison_cluster *c, const char *id, const char *message, int64_t *value)
{
    struct poison_counter outcome = {.busy = true};
    begin_call(c, &(mesh_request){.module = "Poison", .id = mesh_str(id)}, message, on_reply, &outcome);
    while (atomic_load(&outcome.busy))
        poison_cluster_tick(c);
    *value = outcome.value;
    return outcome.error;
}

/* Counts the letters of one page of a listing, and replaces the cursor. Returns -1 on failure. */
static int count_page(struct poison_cluster *c, const char *node, mesh_term filter, mesh_buf *cursor)
{
    mesh_buf args, page;
    mesh_term letters, next;
    int count = 0;
    mesh_buf_init(&args);
    mesh_buf_init(&page);
    int error = mesh_build(&args, "[~t, ~t]", filter, mesh_buf_term(cursor));
    error = error ? error : mesh_rpc(caller_of(c), node, "mesh_admin", "letters", mesh_buf_term(&args), RPC_MS, &page);
    error = error ? error : mesh_match(mesh_buf_term(&page), "{:ok, %{letters: ~t, next: ~t}}", &letters, &next);
    while (error == MESH_OK && mesh_match(letters, "[_ | ~t]", &letters) == MESH_OK)
        count++;
    mesh_buf_fini(cursor);
    mesh_buf_init(cursor);
    error = error ? error : mesh_build(cursor, "~t", next);
    mesh_buf_fini(&args);
    mesh_buf_fini(&page);
    return error ? -1 : count;
}

int poison_cluster_dead_letters(struct poison_cluster *c, const char *id)
{
    const struct fleet_node *node = &c->run.fleet.nodes[CALLER + 1];
    mesh_buf filter, cursor;
    int count = 0, more;
    if (!atomic_load(&node->serves))
        return -1;
    mesh_buf_init(&filter);
    mesh_buf_init(&cursor);
    if (id != NULL)
        mesh_build(&filter, "%{capability: ~s, module: ~s, id: ~s, kind: :dead, in_transit: false}", work[0], "Poison",
                   id);
    else
        mesh_build(&filter, "%{capability: nil, module: nil, id: nil, kind: :dead, in_transit: false}");
    mesh_build(&cursor, "nil");
    do {
        more = count_page(c, node->name, mesh_buf_term(&filter), &cursor);
        count += more;
    } while (more >= 0 && mesh_match(mesh_buf_term(&cursor), "nil") != MESH_OK);
    mesh_buf_fini(&filter);
    mesh_buf_fini(&cursor);
    return more >= 0 ? count : -1;
}

bool poison_cluster_was_slow(const struct poison_cluster *c)
{
    bool slow = c->stall_ns >= STOOD_STILL_NS;
    for (size_t node = CALLER + 1; node < c->run.fleet.count; node++) {
        char path[RUN_FOLDER_SIZE + 32], line[512];
        snprintf(path, sizeof path, "%s/%s.log", c->run.folder, c->run.fleet.nodes[node].alias);
        FILE *in = fopen(path, "re");
        while (in != NULL && !slow && fgets(line, sizeof line, in) != NULL)
            slow = strstr(line, "node was paused") != NULL;
        if (in != NULL)
            fclose(in);
    }
    return slow;
}

/* ---- Beginning and end ---- */

static bool begin_store(struct poison_cluster *c)
{
    static const char *const endings[] = {"", "-wal", "-shm", ".journal", ".journal-wal", ".journal-shm"};
    if (c->setup.nodes > 1)
        return run_database(&c->run);
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) { /* removes the store of an earlier run */
        snprintf(c->store, sizeof c->store, "%s/store%s", c->run.folder, endings[i]);
        unlink(c->store);
    }
    snprintf(c->store, sizeof c->store, "%s/store", c->run.folder);
    c->run.fleet.store = c->store;
    return true;
}

bool poison_cluster_begin(struct poison_cluster *c, const struct run_options *options, const struct poison_setup *setup,
                          uint32_t workers)
{
    static const char *const aliases[] = {"a", "b", "c"};
    const struct load_options no_calls = {.capabilities = work, .ids = 1, .calls_max = 1};
    struct fleet *f = &c->run.fleet;
    *c = (struct poison_cluster){.setup = *setup};
    if (!run_init(&c->run, options, setup->name, STAGE_LOOPBACK, setup->nodes + 1, workers))
        return false;
    snprintf(c->quarantine_ms, sizeof c->quarantine_ms, "%" PRIu32, setup->quarantine_ms);
    c->flags[0] = setup->crash_reports ? "--crash-reports=true" : "--crash-reports=false";
    c->flags[1] = "--spin-us=0"; /* the groups share the machine */
    c->flags[2] = setup->quarantine_ms != 0 ? "--quarantine-ms" : NULL;
    c->flags[3] = c->quarantine_ms;
    f->flags = c->flags;
    fleet_add(f, "caller", CALLER, NULL);
    for (size_t i = 0; i < setup->nodes && i < sizeof aliases / sizeof aliases[0]; i++)
        fleet_add(f, aliases[i], i + 1, served);
    if (!run_folder(&c->run) || !begin_store(c) || !run_load(&c->run, &no_calls))
        return false;
    for (size_t node = CALLER + 1; node < f->count; node++)
        if (!fleet_start(f, node))
            return false;
    const bool settled = poison_cluster_settle(c);
    c->counts.failed = 0; /* discards failures from before the caller knew a node with the capability */
    return settled;
}

void poison_cluster_end(struct poison_cluster *c)
{
    run_fini(&c->run);
}
