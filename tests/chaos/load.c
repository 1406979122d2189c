/* Load generator of the chaos scenarios. See load.h. */
#include "load.h"

#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "base/util/alloc.h"
#include "base/util/clock.h"
#include "base/util/log/log.h"
#include "support/net/join.h"

enum {
    TURN_MS = 1, /* how often the generator checks for due calls */
    TURN_NS = TURN_MS * 1000000,
    LATE_NS = 200000000,  /* calls that are more overdue than this are skipped, since the machine cannot keep up */
    READS_OPEN_MAX = 256, /* the limit on calls in flight while all values are read */
    CAST_IDS = 32,        /* few enough that each id gets casts throughout a move */
    OUTCOME_MS = LOAD_TIMEOUT_MS + 5000,
    URGENT_PAUSE_MS = 20, /* the pause between the calls of a probe */
    TALLIES_MS = 70000,   /* long enough for two of a node's polls for due work */
    CALLER_NICE = -10,
};

/* A call in flight. */
struct pending {
    struct load *load;
    struct call_record *record; /* NULL if the call is not recorded in the history */
    struct watch *watch;        /* NULL if the call belongs to the round */
    uint32_t token;
};

static void rest(uint64_t ns)
{
    const struct timespec t = {(time_t)(ns / 1000000000), (long)(ns % 1000000000)};
    nanosleep(&t, NULL);
}

/* Returns the next number of a fixed pseudo-random sequence, so that runs are alike. */
uint32_t load_random(struct load *l)
{
    l->random = l->random * 6364136223846793005 + 1442695040888963407;
    return (uint32_t)(l->random >> 33);
}

/* ---- ids --------------------------------------------------------------------------------------------------------- */

/* Increments a decimal number in place, and returns its length. The buffer must have room for one more digit. This has
 * to be fast, because thousands of salts are tried for each id. */
static size_t count_up(char *digits, size_t len)
{
    for (size_t at = len; at-- > 0; digits[at] = '0')
        if (digits[at]++ != '9')
            return len;
    digits[0] = '1';
    digits[len] = '0';
    digits[len + 1] = '\0';
    return len + 1;
}

/* Names the id CAPABILITY/INDEX/SALT, with a salt that makes it hash to the given shard. */
static void name_id(struct load_id *id, const char *capability, uint32_t index, uint32_t shard)
{
    char name[sizeof id->name];
    const size_t first = (size_t)snprintf(name, sizeof name, "%s/%u/0", capability, index) - 1;
    size_t len = first + 1;
    while (len + 1 < sizeof name && mesh_shard_for((mesh_bytes){name, len}) != shard)
        len = first + count_up(name + first, len - first);
    id->capability = capability;
    memcpy(id->name, name, sizeof name);
}

static void make_ids(struct load *l)
{
    const struct load_options *o = &l->options;
    uint32_t capabilities = 0;
    while (o->capabilities[capabilities] != NULL)
        capabilities++;
    l->id_count = capabilities * o->ids;
    l->ids = must_calloc(l->id_count, sizeof *l->ids);
    l->order = must_calloc(l->id_count, sizeof *l->order);
    for (uint32_t i = 0; i < l->id_count; i++)
        name_id(&l->ids[i], o->capabilities[i / o->ids], i,
                (uint32_t)((uint64_t)(i % o->ids) * MESH_DEFAULT_SHARDS / o->ids));
    for (uint32_t i = 0; i < l->id_count; i++) {
        const uint32_t at = load_random(l) % (i + 1);
        l->order[i] = l->order[at];
        l->order[at] = i;
    }
}

void load_init(struct load *l, const struct load_options *options, const struct fleet *fleet)
{
    char path[512];
    *l = (struct load){.options = *options, .fleet = fleet, .random = 0x9e3779b97f4a7c15};
    make_ids(l);
    direct_init(&l->direct, fleet, options->direct_rate);
    history_init(&l->history, l->id_count, options->calls_max);
    snprintf(path, sizeof path, "%s/load.log", fleet->folder);
    l->log = fopen(path, "ae");
}

/* ---- nodes ------------------------------------------------------------------------------------------------------- */

/* The arguments and results of the thread that starts a calling node. That thread enters the node's machine, so that
 * the node's threads inherit its namespace. */
struct joining {
    struct load *load;
    const struct fleet_node *member;
    mesh_node *node;
    mesh_reason reason;
    bool done;
};

static void write_log(void *context, const mesh_log_event *event)
{
    FILE *to = context;
    char line[LOG_LINE_MAX_BYTES];
    const size_t len = log_line(event, false, line, sizeof line);
    if (to != NULL && fwrite(line, 1, len, to) == len)
        fflush(to);
}

static int connect_others(struct joining *j)
{
    const struct fleet *f = j->load->fleet;
    const char *names[FLEET_MAX];
    size_t count = 0;
    char host[STAGE_HOST_SIZE];
    for (size_t i = 0; i < f->count; i++)
        if (&f->nodes[i] != j->member)
            names[count++] = f->nodes[i].name;
    const mesh_epmd_list_options list = {.hosts = names, .count = count};
    const mesh_discovery discovery = {"epmd", &list};
    stage_host(f->stage, j->member->machine, host);
    const mesh_cluster_options options = {.size = sizeof options,
                                          .cookie = f->stage->cookie,
                                          .listen = host,
                                          .epmd_port = f->stage->epmd.port,
                                          .discovery = &discovery,
                                          .discovery_count = 1,
                                          .majority_of = j->load->fleet->majority_of};
    return join_without_daemon(j->node, &options, &j->reason);
}

static void *run_join(void *arg)
{
    struct joining *j = arg;
    const mesh_node_options options = {.size = sizeof options,
                                       .name = j->member->name,
                                       .workers = j->load->fleet->workers,
                                       .log = write_log,
                                       .log_context = j->load->log};
    /* A caller stands for another machine, so its workers, which inherit this priority, get the processors first.
     * Otherwise they wait over 60 ms on two cores while five nodes and PostgreSQL work off the backlog of an outage,
     * and their timeouts count as late. Without root the priority stays as it is. */
    (void)setpriority(PRIO_PROCESS, (id_t)gettid(), CALLER_NICE);
    if (stage_enter(j->load->fleet->stage, j->member->machine) != 0 || mesh_node_start(&options, &j->node) != MESH_OK)
        return NULL;
    j->done = connect_others(j) == MESH_OK;
    return NULL;
}

bool load_join(struct load *l, size_t member)
{
    struct joining j = {.load = l, .member = &l->fleet->nodes[member]};
    pthread_t thread;
    if (l->node_count == LOAD_NODES_MAX || pthread_create(&thread, NULL, run_join, &j) != 0)
        return false;
    pthread_join(thread, NULL);
    if (j.node != NULL)
        l->nodes[l->node_count++] = j.node;
    if (!j.done)
        fprintf(stderr, "chaos: %s cannot join: %s\n", j.member->name, j.reason.text);
    return j.done;
}

/* ---- calls ------------------------------------------------------------------------------------------------------- */

const char *load_operation(const struct load *l, const struct call_record *r)
{
    if (r == NULL || r->kind == CALL_READ || r->kind == CALL_AUDIT)
        return "read";
    if (r->kind == CALL_ADD_SAVED || r->kind == CALL_ADD_DEFERRED)
        return r->kind == CALL_ADD_SAVED ? "add_saved" : "add_deferred";
    return load_is_posting(l, r->id) ? "add_posted" : "add";
}

enum call_kind load_choose_kind(struct load *l)
{
    if (l->options.posts)
        return load_choose_durable_kind(l);
    if (atomic_load(&l->checkpoints))
        return CALL_ADD_SAVED;
    if (load_random(l) % 100 < l->options.read_percent)
        return CALL_READ;
    return load_random(l) % 100 < l->options.deferred_percent ? CALL_ADD_DEFERRED : CALL_ADD;
}

struct call_record *load_record_start(struct load *l, uint32_t id, uint8_t from, enum call_kind kind)
{
    struct call_record *r = history_call(&l->history, clock_now_ns());
    if (r == NULL)
        return NULL;
    r->id = id;
    r->from = from;
    r->kind = (uint8_t)kind;
    load_assign_key(l, r);
    atomic_fetch_add(&l->open, 1);
    return r;
}

/* r is NULL for a call that is not recorded in the history. */
void load_record_outcome(struct load *l, struct call_record *r, int error)
{
    if (r != NULL) {
        r->error = (uint16_t)error;
        if (error == MESH_OK && r->kind != CALL_REPEAT && r->node != NO_NODE)
            atomic_store(&l->ids[r->id].node, r->node);
        if (error == MESH_OK && call_adds(r))
            atomic_store(&l->ids[r->id].updated_ns, r->start_ns);
        /* Release: pairs with the acquire in call_end_ns. */
        atomic_store_explicit(&r->end_ns, clock_now_ns(), memory_order_release);
    }
    atomic_fetch_add(error == MESH_OK ? &l->answered : &l->failed, 1);
    atomic_fetch_sub(&l->open, 1); /* comes last, because load_end waits for this count */
}

static void write_answer(struct call_record *r, const struct pending *p, mesh_term value)
{
    mesh_bytes node;
    uint32_t token;
    if (mesh_match(value, "{:ok, ~i, ~u, ~u, ~b, ~u, ~u}", &r->value, &r->activation, &r->epoch, &node, &token,
                   &r->previous) == MESH_OK &&
        token == p->token)
        r->node = fleet_find(p->load->fleet, node);
    else
        r->activation = 0; /* an unknown activation, which history_contradictions counts */
}

static void finish(struct pending *p, int error, const mesh_result *result)
{
    struct load *l = p->load;
    struct call_record *r = p->record;
    struct watch *watch = p->watch;
    if (r != NULL && error == MESH_OK)
        write_answer(r, p, result->value);
    free(p);
    load_record_outcome(l, r, error);
    if (watch != NULL) { /* The watch is released only now, so that its calls never overlap in the history. */
        atomic_store(&watch->ended_ns, clock_now_ns());
        atomic_store(&watch->busy, false);
    }
}

static void on_done(void *context, int error, const mesh_result *result)
{
    finish(context, error, result);
}

mesh_request load_request(const struct load *l, uint32_t id)
{
    return (mesh_request){.module = load_module(l, id),
                          .capability = l->ids[id].capability,
                          .id = mesh_str(l->ids[id].name),
                          .timeout_ms = LOAD_TIMEOUT_MS};
}

/* Sends a call that is already counted in `open`. r is NULL for a read that is not recorded in the history. */
static void call(struct load *l, struct call_record *r, uint32_t id, uint8_t from, struct watch *watch)
{
    struct pending *p = must_calloc(1, sizeof *p);
    mesh_buf message;
    *p = (struct pending){.load = l, .record = r, .watch = watch};
    p->token = r != NULL ? history_token(&l->history, r) : 0;
    mesh_buf_init(&message);
    int error = mesh_build(&message, "{~a, ~u}", load_operation(l, r), p->token);
    mesh_request request = load_request(l, id);
    request.payload = mesh_buf_term(&message);
    char key[12];
    snprintf(key, sizeof key, "%u", p->token);
    if (error == MESH_OK)
        error = r != NULL && call_has_key(r) ? mesh_call_once_async(l->nodes[from], &request, mesh_str(key), on_done, p)
                                             : mesh_call_async(l->nodes[from], &request, on_done, p);
    mesh_buf_fini(&message);
    if (error)
        finish(p, error, NULL);
}

/* Records a call in the history and sends it. Returns false if the history is full. */
static bool recorded(struct load *l, uint32_t id, uint8_t from, enum call_kind kind, struct watch *watch)
{
    struct call_record *r = load_record_start(l, id, from, kind);
    if (r == NULL)
        return false;
    r->watch = watch != NULL ? (uint16_t)(watch - l->watches) : NO_WATCH;
    call(l, r, r->id, from, watch);
    return true;
}

/* ---- the generator ----------------------------------------------------------------------------------------------- */

static enum call_kind choose_watch_kind(struct load *l, const struct watch *w)
{
    const enum call_kind kind = load_choose_urgent_kind(l, w->id, load_choose_kind(l));
    if (kind == CALL_REPEAT) /* a repeat would go to another id than the watched one */
        return CALL_READ;
    return kind == CALL_ADD_DEFERRED ? CALL_ADD : kind; /* a deferred reply would count as an outage */
}

static bool call_watched(struct load *l)
{
    for (size_t i = 0; i < l->watch_count; i++) {
        struct watch *w = &l->watches[i];
        if (atomic_load(&w->busy))
            continue;
        const uint64_t pause_ms = load_is_urgent(l, w->id) ? URGENT_PAUSE_MS : l->options.pause_ms;
        if (atomic_load(&w->ended_ns) + pause_ms * 1000000 > clock_now_ns())
            continue;
        atomic_store(&w->busy, true);
        if (!recorded(l, w->id, w->from, choose_watch_kind(l, w), w))
            return false;
    }
    return true;
}

/* Returns whether the next of `rate` events per second is due, and if so advances *due_ns to the one after it. */
static bool is_due(uint64_t *due_ns, uint32_t rate, uint64_t now_ns)
{
    if (rate == 0 || *due_ns > now_ns)
        return false;
    *due_ns = (now_ns > *due_ns + LATE_NS ? now_ns : *due_ns) + 1000000000 / rate;
    return true;
}

/* Sends the next numbered cast. A refused cast leaves a gap in the numbers, which does not violate their order. */
static void cast(struct load *l)
{
    const mesh_request to = load_request(l, l->order[l->casts % CAST_IDS % l->id_count]);
    l->casts++;
    (void)mesh_castf(l->nodes[0], &to, "~u", l->casts);
}

static void *generate(void *arg)
{
    struct load *l = arg;
    uint64_t last_ns = clock_now_ns(), call_due_ns = last_ns, cast_due_ns = last_ns;
    for (uint64_t n = 0; !atomic_load(&l->ends);) {
        const uint64_t now = clock_now_ns();
        if (now - last_ns > l->stall_ns)
            l->stall_ns = now - last_ns;
        last_ns = now;
        history_tick(&l->history, now);
        for (; is_due(&call_due_ns, l->options.rate, now); n++)
            if (!recorded(l, l->order[n % l->id_count], (uint8_t)(n / l->id_count % l->node_count), load_choose_kind(l),
                          NULL))
                return NULL;
        while (is_due(&cast_due_ns, l->options.cast_rate, now))
            cast(l);
        if (!call_watched(l) || !direct_start(l))
            return NULL;
        direct_receive(l, TURN_MS);
    }
    return NULL;
}

static void choose_watches(struct load *l)
{
    for (size_t from = 0; from < l->node_count; from++) {
        for (uint32_t i = 0; i < l->options.watches && l->watch_count < LOAD_WATCHES_MAX; i++) {
            struct watch *w = &l->watches[l->watch_count];
            w->id = (uint32_t)((uint64_t)i * l->id_count / l->options.watches);
            w->from = (uint8_t)from;
            l->watch_ids[l->watch_count++] = w->id;
        }
    }
}

void load_begin(struct load *l)
{
    choose_watches(l);
    l->running = pthread_create(&l->thread, NULL, generate, l) == 0;
    if (!l->running)
        abort(); /* out of resources, which must_calloc treats in the same way */
}

/* ---- the beginning and the end ----------------------------------------------------------------------------------- */

static void await_open(struct load *l, uint64_t at_most, uint32_t timeout_ms)
{
    const uint64_t until_ns = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    while (atomic_load(&l->open) > at_most && clock_now_ns() < until_ns) {
        rest(TURN_NS);
        history_tick(&l->history, clock_now_ns());
    }
}

static void read_all(struct load *l, bool in_history)
{
    for (size_t from = 0; from < l->node_count; from++) {
        for (uint32_t id = 0; id < l->id_count; id++) {
            await_open(l, READS_OPEN_MAX, OUTCOME_MS);
            if (in_history) {
                (void)recorded(l, id, (uint8_t)from, CALL_AUDIT, NULL);
            } else {
                atomic_fetch_add(&l->open, 1);
                call(l, NULL, id, (uint8_t)from, NULL);
            }
        }
    }
    await_open(l, 0, OUTCOME_MS);
}

bool load_warm(struct load *l, uint32_t timeout_ms)
{
    const uint64_t until_ns = clock_now_ns() + (uint64_t)timeout_ms * 1000000;
    bool warm = false;
    while (!warm && clock_now_ns() < until_ns) {
        atomic_store(&l->failed, 0);
        read_all(l, false);
        warm = atomic_load(&l->failed) == 0;
        if (!warm)
            rest(100 * (uint64_t)TURN_NS);
    }
    atomic_store(&l->failed, 0);
    atomic_store(&l->answered, 0);
    if (!warm)
        fputs("chaos: the cluster does not come to serve every id\n", stderr);
    return warm;
}

void load_end(struct load *l)
{
    if (!l->running)
        return;
    atomic_store(&l->ends, true);
    pthread_join(l->thread, NULL);
    l->running = false;
    for (const uint64_t until_ns = clock_now_ns() + (uint64_t)OUTCOME_MS * 1000000;
         atomic_load(&l->open) > 0 && clock_now_ns() < until_ns;) {
        direct_receive(l, TURN_MS);
        history_tick(&l->history, clock_now_ns());
    }
    read_all(l, true);
    if (l->options.ledgers)
        load_audit_tags(l);
    if (l->options.posts)
        load_audit_tallies(l, TALLIES_MS);
}

void load_fini(struct load *l)
{
    atomic_store(&l->ends, true);
    if (l->running)
        pthread_join(l->thread, NULL);
    for (size_t i = 0; i < l->node_count; i++)
        (void)mesh_node_stop(l->nodes[i]); /* a stuck node logs its failure, and the program ends soon anyway */
    direct_fini(&l->direct);
    if (l->log != NULL)
        fclose(l->log);
    history_fini(&l->history);
    free(l->ids);
    free(l->order);
}
