/* Parses and encodes the requests to the registered name `mesh`. named_request.h has their forms. */
#include "net/remote/named_request.h"

#include <string.h>

#include "actor/live/clients.h"
#include "base/term/local_buf.h"
#include "base/term/text/name.h"
#include "base/util/bytes.h"
#include "base/util/utf8.h"
#include "net/otp/service.h"

/* ---- Options ---- */

static bool named_set_key(struct named_request *parsed, mesh_term value)
{
    return mesh_match(value, "~b", &parsed->key) == MESH_OK && parsed->key.len - 1 < MESH_KEY_MAX;
}

static bool named_set_timeout(struct named_request *parsed, mesh_term value)
{
    uint64_t ms = MESH_NEVER;
    if (mesh_match(value, ":infinity") != MESH_OK && mesh_match(value, "~u", &ms) != MESH_OK)
        return false;
    /* 0 ms becomes 1 ms, because a timeout_ms of 0 selects the default. */
    parsed->request.timeout_ms = ms == 0 ? 1 : ms < MESH_NEVER ? (uint32_t)ms : MESH_NEVER;
    return true;
}

static bool named_set_trace(struct named_request *parsed, mesh_term value)
{
    mesh_bytes text;
    if (mesh_match(value, "~b", &text) != MESH_OK)
        return false;
    if (mesh_trace_parse(text, &parsed->trace_space) == MESH_OK)
        parsed->trace = &parsed->trace_space;
    return true;
}

/* The subject must be UTF-8, because presence shows it to browsers as JSON. */
static bool named_set_subject(struct named_request *parsed, mesh_term value)
{
    mesh_bytes *subject = &parsed->who.subject;
    size_t characters;
    return mesh_match(value, "~b", subject) == MESH_OK && utf8_count(subject->data, subject->len, &characters);
}

static bool named_set_claims(struct named_request *parsed, mesh_term value)
{
    parsed->who.claims = value;
    return mesh_match(value, "%{}") == MESH_OK;
}

static bool named_set_init_arg(struct named_request *parsed, mesh_term value)
{
    parsed->request.init_arg = value;
    return true;
}

static const struct named_option {
    const char *name;
    bool (*set)(struct named_request *parsed, mesh_term value); /* returns false if the value is invalid */
    bool is_allowed[NAMED_OPS];
} named_options[] = {
    {"key", named_set_key, {[NAMED_CALL] = true}},
    {"timeout", named_set_timeout, {[NAMED_CALL] = true, [NAMED_JOIN] = true, [NAMED_PUSH] = true}},
    {"traceparent", named_set_trace, {[NAMED_CALL] = true, [NAMED_CAST] = true}},
    {"as", named_set_subject, {[NAMED_CALL] = true, [NAMED_JOIN] = true}},
    {"claims", named_set_claims, {[NAMED_CALL] = true, [NAMED_JOIN] = true}},
    {"init_arg", named_set_init_arg, {[NAMED_JOIN] = true}},
};

static const struct named_option *named_find_option(mesh_term name, enum named_op op)
{
    mesh_reader r = mesh_reader_of(name);
    mesh_bytes text;
    if (mesh_read_atom(&r, &text) != MESH_OK)
        return NULL;
    for (size_t i = 0; i < sizeof named_options / sizeof named_options[0]; i++)
        if (named_options[i].is_allowed[op] && bytes_equal_text(text, named_options[i].name))
            return &named_options[i];
    return NULL;
}

/* A cursor over the pairs of a keyword list or a map. */
struct named_pairs {
    mesh_reader r;
    uint32_t left;
    bool is_map;
};

static bool named_open_pairs(mesh_term term, struct named_pairs *p)
{
    p->r = mesh_reader_of(term);
    p->is_map = mesh_read_map(&p->r, &p->left) == MESH_OK;
    return p->is_map || mesh_read_list(&p->r, &p->left) == MESH_OK;
}

/* Reads the next pair. Returns false at the end, or if the next element is not a pair. */
static bool named_next_pair(struct named_pairs *p, mesh_term *name, mesh_term *value)
{
    uint32_t arity;
    const bool has_pair = p->left > 0 && (p->is_map || (mesh_read_tuple(&p->r, &arity) == MESH_OK && arity == 2)) &&
                          mesh_read_term(&p->r, name) == MESH_OK && mesh_read_term(&p->r, value) == MESH_OK;
    p->left -= has_pair;
    return has_pair;
}

static bool named_close_pairs(struct named_pairs *p)
{
    return p->left == 0 && (p->is_map || mesh_read_empty(&p->r) == MESH_OK);
}

static int named_read_options(struct named_request *parsed, mesh_reader *r)
{
    struct named_pairs pairs;
    mesh_term options, name, value;
    if (mesh_read_term(r, &options) != MESH_OK || !named_open_pairs(options, &pairs))
        return MESH_ENOMATCH;
    while (named_next_pair(&pairs, &name, &value)) {
        const struct named_option *option = named_find_option(name, parsed->op);
        if (option == NULL || (mesh_match(value, "nil") != MESH_OK && !option->set(parsed, value))) {
            parsed->bad_option = name;
            return MESH_EINVAL;
        }
    }
    return named_close_pairs(&pairs) ? MESH_OK : MESH_ENOMATCH;
}

/* Detects options that were put in the place of InitArg by mistake. If InitArg also has names that are not options,
 * only `key` is reported, because real arguments often have a `timeout`. */
static void named_find_misplaced(struct named_request *parsed)
{
    struct named_pairs pairs;
    mesh_term name, value, key = {0};
    mesh_bytes text;
    const struct named_option *last = NULL;
    bool has_others = false;
    if (!named_open_pairs(parsed->request.init_arg, &pairs))
        return;
    while (named_next_pair(&pairs, &name, &value)) {
        last = named_find_option(name, NAMED_CALL);
        has_others |= last == NULL;
        key = last != NULL && last->set == named_set_key ? value : key;
    }
    if (!named_close_pairs(&pairs) || (key.data == NULL && (has_others || last == NULL)))
        return;
    parsed->misplaced = mesh_str(key.data != NULL ? "key" : last->name);
    parsed->is_misplaced_key =
        parsed->op == NAMED_CALL && !has_others && key.data != NULL && mesh_match(key, "~b", &text) == MESH_OK;
}

/* ---- Requests ---- */

static int named_copy_name(mesh_bytes name, char text[MESH_NAME_SIZE])
{
    if (name.len == 0 || name.len >= MESH_NAME_SIZE || memchr(name.data, '\0', name.len) != NULL)
        return MESH_EBADNAME;
    bytes_to_text(text, name);
    return MESH_OK;
}

static int named_read_address(struct named_request *parsed, mesh_reader *r)
{
    mesh_bytes capability, module, *id = &parsed->request.id;
    if (mesh_read_atom(r, &capability) != MESH_OK || mesh_read_atom(r, &module) != MESH_OK ||
        mesh_read_binary(r, id) != MESH_OK)
        return MESH_ENOMATCH;
    if (id->len == 0 || id->len > MESH_ID_MAX)
        return MESH_EBADID;
    const int rc = named_copy_name(capability, parsed->capability);
    return rc == MESH_OK ? named_copy_name(name_without_elixir(module), parsed->module) : rc;
}

static int named_read_event_name(mesh_reader *r, mesh_bytes *name)
{
    if (mesh_read_atom(r, name) != MESH_OK && mesh_read_binary(r, name) != MESH_OK)
        return MESH_ENOMATCH;
    return clients_is_event_name(*name) ? MESH_OK : MESH_EBADNAME;
}

static int named_read_ref(struct named_request *parsed, mesh_reader *r)
{
    mesh_ref ref;
    return mesh_read_term(r, &parsed->ref) == MESH_OK ? mesh_match(parsed->ref, "~r", &ref) : MESH_ENOMATCH;
}

/* Reads the operation, and sets *optional to the number of optional elements. */
static int named_read_op(struct named_request *parsed, mesh_reader *r, uint32_t *optional)
{
    static const struct {
        const char *name;
        uint32_t least, most; /* the range of the tuple's arity */
    } forms[NAMED_OPS] = {{"call", 5, 7}, {"cast", 5, 7}, {"join", 6, 7}, {"push", 4, 5}, {"leave", 2, 2}};
    uint32_t arity;
    mesh_bytes name;
    if (mesh_read_tuple(r, &arity) != MESH_OK || arity == 0 || mesh_read_atom(r, &name) != MESH_OK)
        return MESH_ENOMATCH;
    for (enum named_op op = NAMED_CALL; op < NAMED_OPS; op++) {
        if (bytes_equal_text(name, forms[op].name) && arity >= forms[op].least && arity <= forms[op].most) {
            parsed->op = op;
            *optional = arity - forms[op].least;
            return MESH_OK;
        }
    }
    return MESH_ENOMATCH;
}

int named_request_parse(mesh_term term, struct named_request *parsed)
{
    mesh_reader r = mesh_reader_of(term);
    uint32_t optional = 0;
    *parsed = (struct named_request){.request = {.module = parsed->module, .capability = parsed->capability}};
    int rc = named_read_op(parsed, &r, &optional);
    if (rc == MESH_OK && parsed->op >= NAMED_JOIN)
        rc = named_read_ref(parsed, &r);
    if (rc != MESH_OK || parsed->op == NAMED_LEAVE)
        return rc;
    rc = parsed->op == NAMED_PUSH ? named_read_event_name(&r, &parsed->name) : named_read_address(parsed, &r);
    if (rc == MESH_OK)
        rc = mesh_read_term(&r, &parsed->request.payload);
    if (rc == MESH_OK && parsed->op <= NAMED_CAST && optional > 0) {
        rc = mesh_read_term(&r, &parsed->request.init_arg);
        if (--optional == 0 && rc == MESH_OK)
            named_find_misplaced(parsed);
    }
    return rc == MESH_OK && optional > 0 ? named_read_options(parsed, &r) : rc;
}

int named_request_split_method(mesh_term payload, mesh_bytes *name, mesh_buf *argument)
{
    mesh_reader r = mesh_reader_of(payload);
    uint32_t arity = 1;
    (void)mesh_read_tuple(&r, &arity);
    int rc = arity > 0 ? named_read_event_name(&r, name) : MESH_ENOMATCH;
    if (rc == MESH_OK && arity != 2)
        rc = arity == 1 ? mesh_put_map(argument, 0) : mesh_put_list(argument, arity - 1);
    for (uint32_t i = 1; i < arity && rc == MESH_OK; i++) {
        mesh_term element;
        rc = mesh_read_term(&r, &element);
        rc = rc == MESH_OK ? mesh_put_term(argument, element) : rc;
    }
    return rc == MESH_OK && arity > 2 ? mesh_put_empty(argument) : rc;
}

/* ---- The caller's side ---- */

int named_request_put(mesh_buf *out, const struct named_request *request)
{
    const mesh_request *r = &request->request;
    const mesh_bytes capability = mesh_str(r->capability), module = mesh_str(r->module);
    char text[MESH_TRACE_TEXT_SIZE] = ""; /* the server ignores an empty traceparent */
    if (request->trace != NULL)
        (void)mesh_trace_format(request->trace, text);
    if (request->op == NAMED_CAST)
        return mesh_build(out, "{:cast, ~a, ~a, ~b, ~t, ~t, [traceparent: ~b]}", capability, module, r->id, r->payload,
                          r->init_arg, mesh_str(text));
    LOCAL_BUF(key);
    const int rc = request->key.data != NULL ? mesh_put_binary(&key, request->key) : mesh_build(&key, "nil");
    return rc ? rc
              : mesh_build(out, "{:call, ~a, ~a, ~b, ~t, ~t, [traceparent: ~b, timeout: ~u, key: ~t]}", capability,
                           module, r->id, r->payload, r->init_arg, mesh_str(text), r->timeout_ms, mesh_buf_term(&key));
}

int named_request_read_reply(mesh_term reply, mesh_pid *pid, mesh_term *value)
{
#define NAMED_ERROR(name, text) MESH_##name,
    static const int errors[] = {MESH_ERRORS(NAMED_ERROR)};
#undef NAMED_ERROR
    char text[SERVICE_ERROR_SIZE];
    mesh_bytes name = {"", 0};
    *value = (mesh_term){0};
    if (mesh_match(reply, "{:ok, ~p, ~t}", pid, value) == MESH_OK)
        return MESH_OK;
    if (mesh_match(reply, "{:error, {~a, ~t}}", &name, value) != MESH_OK)
        (void)mesh_match(reply, "{:error, ~a}", &name);
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++)
        if (errors[i] != MESH_EMOVED && bytes_equal(name, service_error(errors[i], text)))
            return errors[i];
    return MESH_ELOST;
}
