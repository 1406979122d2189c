/* The model of fetches: see fetches.h. The message of a fetch, and its path, are its number. */
#include "simulated/property/product/fetches/fetches.h"
#include "simulated/property/product/journals.h"

#include "actor/durable/delivery/fetch_record.h"
#include "actor/durable/delivery/letter_rows.h"
#include "base/util/bytes.h"
#include "base/util/quote.h"
#include "simulated/property/product/fetches/causes.h"
#include "simulated/property/product/fetches/provider.h"
#include "simulated/property/product/nodes.h"
#include "store/memory/memory.h"

enum { FETCH_ATTEMPTS_MAX = 4, FETCH_EVENTS_MAX = 5 };

static const char *const names[FETCH_NAMES] = {"f0", "f1", "f2"};

static struct fetch fetches[1 + FETCHES_BUDGET];
static uint32_t fetch_count;

static struct activation {
    uint64_t number;                           /* the number of the activation's pid */
    struct pending_fetch fetches[FETCH_NAMES]; /* the pending fetches, if the process is not durable */
} activations[STARTS_MAX][PROCESSES];

void fetches_begin(void)
{
    fetch_count = 0;
    memset(activations, 0, sizeof activations);
}

struct fetch *fetch_at(uint32_t number)
{
    if (number == 0 || number > fetch_count)
        run_fail("fetch%u does not exist", number);
    return &fetches[number];
}

static struct pending_fetch *pending_of(const struct script_step *s)
{
    return is_durable(s->process) || s->site >= SITE_SNAPSHOT
               ? version_at(*s->state)->fetches
               : activations[nodes_find(s->node)->number][s->process].fetches;
}

static bool may_give_up(const struct fetch *f, const struct handler *handler)
{
    return is_durable(f->process) && (handler->failures >= ATTEMPTS || history.deaths >= f->deaths_before + 2);
}

static bool may_be_given_up(const struct fetch *f)
{
    return may_give_up(f, &f->outcome);
}

/* ---- Actions ---- */

static struct fetch draw_fetch(const struct script_step *s)
{
    struct fetch f = {.number = fetch_count + 1, .process = s->process, .origin = *s->state};
    f.name = run_below(FETCH_NAMES);
    f.stream = run.has[USES_STREAMS] && run_one_in(2) ? (mesh_fetch_stream)(1 + run_below(2)) : MESH_FETCH_WHOLE;
    f.attempts = 1 + run_below(FETCH_ATTEMPTS_MAX);
    f.events = run_below(FETCH_EVENTS_MAX + 1);
    f.is_absolute = run_one_in(5);
    f.deaths_before = history.deaths;
    f.outcome.script = run_one_in(2) ? actions_draw_script(VIA_REMINDER) : (struct script){0};
    f.is_signed = run.has[USES_SIGNATURES] && is_durable(s->process) && run_one_in(2);
    f.attempt.script = f.is_signed && run_one_in(2) ? actions_draw_script(VIA_REMINDER) : (struct script){0};
    if (f.attempt.script.ending == END_STOP) /* the fetch would wait for ever */
        f.attempt.script.ending = END_RETURN;
    return f;
}

static const char *url_of(const struct fetch *f, char url[64])
{
    snprintf(url, 64, "%s/%u", f->is_absolute ? PROVIDER_OTHER_ORIGIN : "", f->number);
    return url;
}

static int submit(const struct script_step *s, const struct fetch *f, bool replaces)
{
    char url[64];
    mesh_buf message;
    mesh_buf_init(&message);
    EXPECT_OK(mesh_build(&message, "~u", f->number));
    mesh_fetch_request request = {.size = sizeof request,
                                  .service = f->is_absolute ? NULL : PROVIDER_SERVICE,
                                  .url = url_of(f, url),
                                  .message = mesh_buf_term(&message),
                                  .stream = f->stream,
                                  .attempts = f->attempts,
                                  .timeout_ms = PROVIDER_TIMEOUT_MS,
                                  .replace = replaces};
    request.attempt_message = f->is_signed ? request.message : (mesh_term){0};
    request.retry_ms = run_duration(3000);
    request.silence_ms = run_one_in(2) ? PROVIDER_TIMEOUT_MS / 4 : 0;
    const int rc = mesh_fetch(s->self, names[f->name], &request, NULL);
    mesh_buf_fini(&message);
    return rc;
}

int fetches_start(struct script_step *s)
{
    const bool is_typed_handler = journals_is_typed(s->process) && s->site == SITE_HANDLER;
    /* A typed handler cannot fetch in a step that forgets: by its start, or by refusing the only client of a new id. */
    const bool may_forget = version_at(*s->state)->request == END_FORGET || (s->has_output && s->script->refuses);
    if (fetch_count == FETCHES_BUDGET || (is_typed_handler && may_forget))
        return MESH_OK;
    const struct fetch f = draw_fetch(s);
    const bool replaces = run.has[USES_CANCELS] && run_one_in(2);
    const bool continues = mesh_is_fetching(s->self, names[f.name]) && !replaces;
    const int rc = submit(s, &f, replaces);
    s->has_fetched |= is_typed_handler && rc == MESH_OK;
    EXPECT(!continues || rc != MESH_OK || s->site != SITE_HANDLER, "%c has reused the pending name %s",
           letter_of(s->process), names[f.name]);
    EXPECT(continues || rc != MESH_EEXISTS, "%c cannot use the free name %s", letter_of(s->process), names[f.name]);
    if (rc == MESH_ENOSERVICE)
        run_note(FAULT_NO_SERVICE);
    if (rc != MESH_OK || continues)
        return rc;
    fetches[++fetch_count] = f;
    /* A process that is not durable drops a fetch that would keep it from ending. */
    const bool is_dropped = !is_durable(s->process) && !mesh_is_fetching(s->self, names[f.name]);
    causes_on_revocation(pending_of(s)[f.name].number);
    pending_of(s)[f.name] = (struct pending_fetch){.number = is_dropped ? 0 : f.number};
    run_trace("[%c] fetch%u is %s, with %u attempts and the stream %d", letter_of(s->process), f.number,
              is_dropped ? "dropped" : names[f.name], f.attempts, (int)f.stream);
    return MESH_OK;
}

int fetches_cancel(struct script_step *s)
{
    const uint32_t name = run_below(FETCH_NAMES);
    const int rc = mesh_cancel_fetch(s->self, names[name]);
    run_trace("[%c] cancels %s", letter_of(s->process), names[name]);
    if (rc != MESH_OK)
        return rc;
    causes_on_revocation(pending_of(s)[name].number);
    pending_of(s)[name] = (struct pending_fetch){0};
    return MESH_OK;
}

/* ---- Messages ---- */

struct fetch *fetches_subject_of(mesh_term message)
{
    uint32_t number = 0;
    if (mesh_match(message, "{:fetched, _, _, ~u}", &number) == MESH_OK ||
        mesh_match(message, "{:fetch_attempt, _, _, ~u}", &number) == MESH_OK ||
        mesh_match(message, "{:fetch_started, _, _, ~u}", &number) == MESH_OK ||
        mesh_match(message, "{:fetch_event, _, _, ~u}", &number) == MESH_OK)
        return fetch_at(number);
    return NULL;
}

static void on_attempt(const struct fetch *f, mesh_term attempt)
{
    uint32_t number = 0;
    mesh_bytes key = {0}, url = {0};
    char own[64];
    EXPECT_OK(mesh_match(attempt, "%{number: ~u, key: ~b, method: \"GET\", url: ~b, body: \"\"}", &number, &key, &url));
    EXPECT(f->is_signed && number >= 1 && number <= f->attempts && bytes_equal_text(url, url_of(f, own)) &&
               (f->sends == 0 || bytes_equal_text(key, f->key)),
           "%c is told of a wrong attempt %u of fetch%u", letter_of(f->process), number, f->number);
}

void fetches_sign(const struct script_step *s, mesh_term message)
{
    uint32_t number = 0;
    char signature[64];
    EXPECT_OK(mesh_match(message, "{:fetch_attempt, _, %{number: ~u}, _}", &number));
    snprintf(signature, sizeof signature, PROVIDER_SIGNATURE " %u %u", number, *s->state);
    EXPECT_OK(mesh_attempt_header(s->self, "X-Signature", signature));
}

static void on_event(const struct fetch *f, struct pending_fetch *p, mesh_bytes data)
{
    const struct provider_event e = provider_read_event(data);
    EXPECT(p->attempt > 0 && e.index == p->events && (e.index == 0 ? e.send > p->send : e.send == p->send),
           "%c gets event %u of send %u of fetch%u, after %u of send %u in attempt %u", letter_of(f->process), e.index,
           e.send, f->number, p->events, p->send, p->attempt);
    run_note(USES_STREAMS);
    p->send = e.send;
    p->events++;
}

static void on_outcome(struct fetch *f, const struct pending_fetch *p, mesh_term response)
{
    const char id = letter_of(f->process);
    uint32_t status = 0, attempts = 0;
    mesh_term error;
    char text[200];
    run_trace("[%c] fetch%u ends with %s", id, f->number, mesh_inspect_text(response, text, sizeof text));
    EXPECT_OK(mesh_match(response, "%{status: ~u, error: ~t, attempts: ~u}", &status, &error, &attempts));
    const bool is_interrupted = mesh_match(error, ":interrupted") == MESH_OK;
    const bool is_unsigned = is_durable(f->process) && mesh_match(error, ":unavailable") == MESH_OK;
    const bool is_final = status == 200 || status == 404 || status == 409 || is_interrupted || is_unsigned;
    EXPECT(!is_unsigned || (f->is_signed && may_give_up(f, &f->attempt)),
           "%c gives up an attempt of fetch%u after %u failures", id, f->number, f->attempt.failures);
    EXPECT(attempts <= f->attempts &&
               (attempts == f->attempts || is_final || run_was_active(FAULT_SHORTAGE, version_at(f->origin)->made_ms)),
           "%c gives up fetch%u after %u of %u attempts", id, f->number, attempts, f->attempts);
    EXPECT(status == 0 || f->sends > 0, "%c has a response to fetch%u, which was not sent", id, f->number);
    EXPECT(!is_interrupted || !is_durable(f->process), "%c is durable, but fetch%u is interrupted", id, f->number);
    EXPECT(status != 200 || f->stream == MESH_FETCH_WHOLE || (p->attempt == attempts && p->events == f->events),
           "%c completes fetch%u with %u of %u events, of attempt %u", id, f->number, p->events, f->events, p->attempt);
    causes_on_outcome(f, response);
}

void fetches_on_message(const struct script_step *s, struct fetch *f, mesh_term message)
{
    struct pending_fetch *p = &pending_of(s)[f->name];
    uint32_t attempt = 0;
    mesh_bytes data;
    mesh_term response, announced;
    EXPECT(f->process == s->process && p->number == f->number, "%c gets a message of fetch%u, which is not pending",
           letter_of(s->process), f->number);
    if (mesh_match(message, "{:fetch_started, _, ~u, _}", &attempt) == MESH_OK) {
        EXPECT(attempt > p->attempt && attempt <= f->attempts, "%c starts attempt %u of fetch%u after attempt %u",
               letter_of(s->process), attempt, f->number, p->attempt);
        p->attempt = attempt;
        p->events = 0;
    } else if (mesh_match(message, "{:fetch_attempt, _, ~t, _}", &announced) == MESH_OK) {
        on_attempt(f, announced);
    } else if (mesh_match(message, "{:fetch_event, _, %{data: ~b}, _}", &data) == MESH_OK) {
        on_event(f, p, data);
    } else {
        EXPECT_OK(mesh_match(message, "{:fetched, _, ~t, _}", &response));
        on_outcome(f, p, response);
        *p = (struct pending_fetch){0};
        version_at(*s->state)->fetched = f->number;
    }
}

/* ---- Activations ---- */

/* A reload or a merge replaces the state, but keeps the pid and the fetches. */
void fetches_on_start(const struct script_step *s)
{
    struct activation *a = &activations[nodes_find(s->node)->number][s->process];
    mesh_pid me;
    mesh_self(s->self, &me);
    if (a->number == me.number)
        return;
    *a = (struct activation){.number = me.number};
    causes_on_activation(s->process, nodes_find(s->node), a->number);
}

void fetches_on_terminate(int process, int node, mesh_term reason)
{
    const struct pending_fetch *pending = activations[node][process].fetches;
    const bool is_orderly = mesh_match(reason, ":passivate") == MESH_OK || mesh_match(reason, ":shutdown") == MESH_OK;
    for (uint32_t name = 0; name < FETCH_NAMES && is_orderly && !is_durable(process); name++)
        EXPECT(pending[name].number == 0, "%c ends without the outcome of fetch%u", letter_of(process),
               pending[name].number);
}

void fetches_check_names(const struct script_step *s)
{
    for (uint32_t name = 0; name < FETCH_NAMES && run.has[USES_FETCHES]; name++) {
        const uint32_t number = pending_of(s)[name].number;
        const bool is_pending = mesh_is_fetching(s->self, names[name]);
        EXPECT(is_pending == (number != 0) || (!is_pending && may_be_given_up(fetch_at(number))),
               "%c at v%u disagrees whether %s is pending, as fetch%u", letter_of(s->process), *s->state, names[name],
               number);
    }
}

/* ---- Saves ---- */

void fetches_on_commit(const struct version *v)
{
    struct fetch *f = v->fetched != 0 ? fetch_at(v->fetched) : NULL;
    EXPECT(f == NULL || (++f->outcomes == 1 && !f->is_given_up), "%c has saved a second outcome of fetch%u",
           letter_of(v->process), v->fetched);
}

void fetches_on_dead_letter(struct fetch *f, const struct letter_dead *dead)
{
    EXPECT(may_be_given_up(f) && f->outcomes == 0 && !f->is_given_up, "%c has given up fetch%u after %u failures",
           letter_of(f->process), f->number, f->outcome.failures);
    char key[sizeof f->key];
    EXPECT(f->sends == 0 || bytes_equal_text(quote_hex(dead->key.data, dead->key.len, key), f->key),
           "the dead letter of fetch%u has another key", f->number);
    f->is_given_up = true;
}

/* A claim that is given back before its save leaves a row that is due at once. */
void fetches_on_write(int node, const struct store_row *row)
{
    struct fetch_record record;
    uint32_t number = 0;
    EXPECT_OK(fetch_record_decode(row->value, &record));
    EXPECT_OK(mesh_match(record.message, "~u", &number));
    const struct fetch *f = fetch_at(number);
    const bool waits = f->is_stored && !f->is_claimed && !record.is_claimed && record.attempts == f->claims &&
                       !fetch_record_has_response(&record);
    EXPECT(!waits || row->due_ms == STORE_DUE_AT_ONCE || nodes.all[node].lacks_service || run.has[TINY_FETCH_WAITERS],
           "%c saves fetch%u again while it waits: %.*s", letter_of(f->process), number, (int)record.reason.len,
           (const char *)record.reason.data);
}

static void on_row(struct fetch *f, int node, const struct fetch_record *record)
{
    if (record->attempts != f->claims || record->is_claimed != f->is_claimed)
        run_trace("[%c] fetch%u is saved as %s, after %u claims", letter_of(f->process), f->number,
                  fetch_record_status(record), (uint32_t)record->attempts);
    f->is_stored = true;
    f->claims = (uint32_t)record->attempts;
    f->is_claimed = record->is_claimed;
    causes_on_row(f, &nodes.all[node], record);
}

void fetches_check_rows(int process, int node, const struct memory_process *stored)
{
    const struct version *v = version_at(history.processes[process].stored);
    for (uint32_t name = 0; name < FETCH_NAMES; name++) {
        const struct memory_row *row = memory_find_row(stored, STORE_FETCH, mesh_str(names[name]));
        const uint32_t pending = v->fetches[name].number;
        struct fetch_record record;
        uint32_t number = 0;
        if (row != NULL) {
            EXPECT_OK(fetch_record_decode(row->row.value, &record));
            EXPECT_OK(mesh_match(record.message, "~u", &number));
            on_row(fetch_at(number), node, &record);
        }
        EXPECT(number == (pending != 0 && fetch_at(pending)->is_given_up ? 0 : pending),
               "%c has saved v%u with fetch%u instead of fetch%u", letter_of(process), v->number, number, pending);
    }
}

const struct fetch *fetches_find_pending(void)
{
    for (const struct fetch *f = &fetches[1]; f <= &fetches[fetch_count]; f++)
        if (!f->is_given_up && version_at(history.processes[f->process].stored)->fetches[f->name].number == f->number)
            return f;
    return NULL;
}
