/* The untyped modules of the frozen stores. A process keeps one term, obeys the commands of handle_call, and notes each
 * cast and info in its state. The file compiles with the headers of every release that has a store.
 *
 * WRITER is for freeze.sh: a handler then fails on the message :fail and postpones :later, so that both stay in the
 * store. STATELESS makes a file with only Sentry, in a version without a snapshot. */
#include <signal.h>
#include <stdio.h>

#include <mesh.h>

#if __has_include(<mesh/table.h>)
#define HAS_TABLES 1 /* such a release also has attempts and short-lived senders */
#else
#define HAS_TABLES 0
#endif
#ifndef MESH_VERSION_NUMBER
#define MESH_VERSION_NUMBER 0
#endif
#define HAS_FETCHES (MESH_VERSION_NUMBER >= 4000) /* such a release also has cron reminders */
#define HAS_SIGNED_FETCHES (MESH_VERSION_NUMBER >= 5000)

#ifndef WRITER
#define WRITER 0
#endif

enum { HOUR_MS = 3600000 };

struct keeper {
    mesh_term value;
    mesh_term heard; /* a list of {Message, Attempt, AttemptKey}, oldest first */
    int sets;        /* how often {:set, _} has run */
};

static int replace(mesh_term *member, mesh_term term)
{
    mesh_term kept;
    const int rc = mesh_term_keep(term, &kept);
    if (rc == MESH_OK) {
        mesh_term_release(member);
        *member = kept;
    }
    return rc;
}

static int append(mesh_term *list, mesh_term last)
{
    mesh_reader reader = mesh_reader_of(*list);
    mesh_term element;
    uint32_t count = 0;
    mesh_buf longer;
    mesh_buf_init(&longer);
    int rc = mesh_read_list(&reader, &count);
    rc = rc ? rc : mesh_put_list(&longer, count + 1);
    for (uint32_t i = 0; i < count; i++) {
        rc = rc ? rc : mesh_read_term(&reader, &element);
        rc = rc ? rc : mesh_put_term(&longer, element);
    }
    rc = rc ? rc : mesh_put_term(&longer, last);
    rc = rc ? rc : mesh_put_empty(&longer);
    rc = rc ? rc : replace(list, mesh_buf_term(&longer));
    mesh_buf_fini(&longer);
    return rc;
}

/* Prints an event. The test waits for such lines instead of calling, since a call would itself start the process. */
static void announce(mesh_process *self, const char *event)
{
    const mesh_bytes id = mesh_id(self);
    printf("%s %.*s\n", event, (int)id.len, (const char *)id.data);
    fflush(stdout);
}

static int load(struct keeper *k, mesh_term saved)
{
    mesh_term value, heard;
    int rc = mesh_match(saved, "{~t, ~i, ~t}", &value, &k->sets, &heard);
    rc = rc ? rc : replace(&k->value, value);
    return rc ? rc : replace(&k->heard, heard);
}

static int init(mesh_process *self, void *state, mesh_term init_arg)
{
    mesh_buf first;
    (void)self;
    mesh_buf_init(&first);
    int rc = mesh_build(&first, "{~t, 0, []}", init_arg);
    rc = rc ? rc : load(state, mesh_buf_term(&first));
    mesh_buf_fini(&first);
    return rc;
}

static int restore(mesh_process *self, void *state, mesh_term saved)
{
    struct keeper *k = state;
    uint64_t at_ms;
    const int rc = load(k, saved);
    if (rc != MESH_OK)
        return rc;
    announce(self, "restored");
    if (WRITER && mesh_match(k->value, "{:rearm, ~u}", &at_ms) == MESH_OK)
        return mesh_remind(self, "armed", at_ms, 0, k->value);
    return MESH_OK;
}

static int snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const struct keeper *k = state;
    (void)self;
    return mesh_build(out, "{~t, ~i, ~t}", k->value, k->sets, k->heard);
}

static void terminate(mesh_process *self, void *state, mesh_term reason)
{
    struct keeper *k = state;
    (void)self, (void)reason;
    mesh_term_release(&k->value);
    mesh_term_release(&k->heard);
}

/* Returns what the program has put into a post, a reminder, a fetch or a returned post. */
static mesh_term content_of(mesh_term message)
{
    mesh_term content;
    const bool is_wrapped = mesh_match(message, "{:reminder, _, _, _, ~t}", &content) == MESH_OK ||
                            mesh_match(message, "{:fetched, _, _, ~t}", &content) == MESH_OK ||
                            mesh_match(message, "{:returned, _, _, ~t}", &content) == MESH_OK;
    return is_wrapped ? content : message;
}

static int hear(mesh_process *self, void *state, mesh_term message)
{
    struct keeper *k = state;
    char key[64] = "";
    uint32_t attempt = 0;
    int rc = MESH_OK;
    if (WRITER && mesh_match(content_of(message), ":fail") == MESH_OK) {
        announce(self, "failed");
        return MESH_EINVAL;
    }
#if HAS_SIGNED_FETCHES
    if (mesh_match(message, "{:fetch_attempt, _, _, :sign}") == MESH_OK)
        return mesh_attempt_header(self, "X-Signature", "signed");
#endif
#if HAS_TABLES
    const bool postpones = WRITER && mesh_match(content_of(message), ":later") == MESH_OK;
    attempt = mesh_attempt(self);
    if (attempt > 0 && (postpones || !WRITER))
        rc = mesh_attempt_key(self, key);
    if (rc == MESH_OK && postpones)
        rc = mesh_retry_after(self, HOUR_MS);
#endif
    mesh_buf note;
    mesh_buf_init(&note);
    rc = rc ? rc : mesh_build(&note, "{~t, ~u, ~s}", message, attempt, (const char *)key);
    rc = rc ? rc : append(&k->heard, mesh_buf_term(&note));
    mesh_buf_fini(&note);
    announce(self, "heard");
    return rc;
}

/* A NUL-terminated copy of a string in a command. The oldest release cannot match ~s. */
struct text {
    char chars[256];
};

static const char *text_in(struct text *space, mesh_bytes bytes)
{
    snprintf(space->chars, sizeof space->chars, "%.*s", (int)bytes.len, (const char *)bytes.data);
    return space->chars;
}
#define TEXT(bytes) text_in(&(struct text){""}, bytes)

#if HAS_TABLES
/* Obeys {:put, Table, Key, Value}, {:tag, Name, Value} and {:delete, Table, Prefix}. */
static int change_table(mesh_process *self, mesh_term command)
{
    mesh_bytes verb, name;
    mesh_term term, value = {0};
    mesh_buf key;
    if (mesh_match(command, "{~a, ~b, ~t, ~t}", &verb, &name, &term, &value) != MESH_OK &&
        mesh_match(command, "{~a, ~b, ~t}", &verb, &name, &term) != MESH_OK)
        return MESH_ENOMATCH;
    mesh_buf_init(&key);
    int rc = mesh_key_from_term(term, &key);
    if (rc == MESH_OK && value.data != NULL)
        rc = mesh_table_put(self, TEXT(name), mesh_buf_bytes(&key), value);
    else if (rc == MESH_OK && mesh_match(command, "{:tag, _, _}") == MESH_OK)
        rc = mesh_tag(self, TEXT(name), mesh_buf_bytes(&key));
    else if (rc == MESH_OK)
        rc = mesh_table_delete_range(self, TEXT(name), &(mesh_range){.prefix = mesh_buf_bytes(&key)});
    mesh_buf_fini(&key);
    return rc;
}

/* Replies with the number of rows in a table, and the value of one key. */
static int look_up(mesh_process *self, mesh_from from, const char *table, mesh_term term)
{
    uint64_t count;
    mesh_result row;
    mesh_buf key;
    mesh_buf_init(&key);
    int rc = mesh_key_from_term(term, &key);
    rc = rc ? rc : mesh_table_count(self, table, &count);
    rc = rc ? rc : mesh_table_get(self, table, mesh_buf_bytes(&key), &row);
    mesh_buf_fini(&key);
    if (rc == MESH_ENOROW)
        return mesh_replyf(from, ":no_row");
    return rc ? rc : mesh_replyf(from, "{~u, ~t}", count, row.value);
}
#endif

#if HAS_FETCHES
/* Obeys {:fetch, Name, Path, Message, StartMessage, EventMessage, AttemptMessage}. The last three may be nil. */
static int fetch(mesh_process *self, mesh_term command)
{
    static const mesh_fetch_header headers[] = {{"X-Order", "42"}, {0}};
    mesh_fetch_request request = {.size = sizeof request,
                                  .service = "bank",
                                  .method = "PUT",
                                  .headers = headers,
                                  .body = {"pay \xff", 5},
                                  .attempts = 5,
                                  .retry_ms = HOUR_MS,
                                  .timeout_ms = 200000,
                                  .silence_ms = 100000,
                                  .max_body = 5000};
    mesh_bytes name, path;
    mesh_term sign;
    const int rc = mesh_match(command, "{:fetch, ~b, ~b, ~t, ~t, ~t, ~t}", &name, &path, &request.message,
                              &request.start_message, &request.event_message, &sign);
    if (rc != MESH_OK)
        return rc;
    request.url = TEXT(path);
    if (mesh_match(request.event_message, "nil") != MESH_OK)
        request.stream = MESH_FETCH_LINES;
    else
        request.start_message = request.event_message = (mesh_term){0};
#if HAS_SIGNED_FETCHES
    if (mesh_match(sign, "nil") != MESH_OK)
        request.attempt_message = sign;
#endif
    return mesh_fetch(self, TEXT(name), &request, NULL);
}
#endif

/* Obeys a command whose reply is :ok. */
static int obey(mesh_process *self, mesh_term command)
{
    mesh_request to = {0};
    mesh_bytes capability, module, name;
    mesh_term message;
    uint64_t at_ms, every_ms;
    if (mesh_match(command, "{:post, ~b, ~b, ~b, ~t, ~t}", &capability, &module, &to.id, &to.payload, &to.init_arg) ==
        MESH_OK) {
        struct text names[2];
        to.capability = text_in(&names[0], capability);
        to.module = text_in(&names[1], module);
        return mesh_post(self, &to);
    }
    if (mesh_match(command, "{:remind, ~b, ~u, ~u, ~t}", &name, &at_ms, &every_ms, &message) == MESH_OK)
        return mesh_remind(self, TEXT(name), at_ms, every_ms, message);
    if (mesh_match(command, ":forget") == MESH_OK)
        return mesh_forget(self);
    if (WRITER && mesh_match(command, ":segfault") == MESH_OK)
        raise(SIGSEGV);
#if HAS_FETCHES
    mesh_bytes expression, zone;
    if (mesh_match(command, "{:cron, ~b, ~b, ~b, ~t}", &name, &expression, &zone, &message) == MESH_OK)
        return mesh_remind_cron(self, TEXT(name), TEXT(expression), TEXT(zone), message);
    if (mesh_match(command, "{:fetch, _, _, _, _, _, _}") == MESH_OK)
        return fetch(self, command);
#endif
#if HAS_TABLES
    return change_table(self, command);
#else
    return MESH_ENOMATCH;
#endif
}

/* Makes a keyed call with the payload's own bytes, which a gateway might sort. Replies with its result. */
static int call_once(mesh_process *self, mesh_from from, const mesh_request *to, mesh_bytes key)
{
    mesh_result result;
    int rc = mesh_call_once(mesh_process_node(self), to, key, &result);
    rc = rc == MESH_OK ? mesh_replyf(from, "~t", result.value) : mesh_replyf(from, "~s", mesh_error_name(rc));
    mesh_result_release(&result);
    return rc;
}

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct keeper *k = state;
    mesh_request keyed = {.capability = "late", .module = "Keeper", .id = mesh_str("keyed")};
    mesh_bytes name;
    mesh_term term;
    if (mesh_match(message, ":get") == MESH_OK)
        return mesh_replyf(from, "{~t, ~i, ~t}", k->value, k->sets, k->heard);
    if (mesh_match(message, "{:set, ~t}", &term) == MESH_OK ||
        mesh_match(message, "{:request, _, \"set\", ~t}", &term) == MESH_OK) {
        const int rc = replace(&k->value, term);
        return rc ? rc : mesh_replyf(from, "{:ok, ~i}", ++k->sets);
    }
    if (mesh_match(message, ":drop") == MESH_OK) {
        k->sets++;
        return mesh_from_drop(from);
    }
    if (mesh_match(message, "{:once, ~b, ~t}", &name, &keyed.payload) == MESH_OK)
        return call_once(self, from, &keyed, name);
#if HAS_TABLES
    if (mesh_match(message, "{:look_up, ~b, ~t}", &name, &term) == MESH_OK)
        return look_up(self, from, TEXT(name), term);
#endif
    const int rc = obey(self, message);
    return rc ? rc : mesh_replyf(from, ":ok");
}

#define MODULE(module_name)                                                                                            \
    .size = sizeof(mesh_module), .name = (module_name), .state_size = sizeof(struct keeper), .init = init,             \
    .handle_call = handle_call, .handle_cast = hear, .handle_info = hear, .terminate = terminate
#define SAVED .snapshot = snapshot, .restore = restore

#if HAS_TABLES
#define PATIENT .post_retry_ms = HOUR_MS, .reminder_retry_ms = HOUR_MS
#define IMPATIENT .post_attempts = 1, .reminder_attempts = 1
#define SHORT_LIVED .short_lived = true
#else
#define PATIENT
#define IMPATIENT
#define SHORT_LIVED
#endif

#ifdef STATELESS
static const mesh_module sentry = {MODULE("Sentry"), .awake = true};

MESH_PLUGIN(&sentry);
#else
static const mesh_module keeper = {MODULE("Keeper"), SAVED, .durable = true, PATIENT};
static const mesh_module fragile = {MODULE("Fragile"), SAVED, .durable = true, IMPATIENT};
static const mesh_module brief = {MODULE("Brief"), SAVED, .durable = true, SHORT_LIVED};
static const mesh_module guard = {MODULE("Guard"), SAVED, .durable = true, .awake = true};
static const mesh_module plain = {MODULE("Plain"), SAVED};
static const mesh_module sentry = {MODULE("Sentry"), SAVED, .awake = true};

MESH_PLUGIN(&keeper, &fragile, &brief, &guard, &plain, &sentry);
#endif
