/* Tests that every function taking a term rejects malformed and oversized ones, with the right error, the exact offset,
 * a log event and no effect. */
#include "unit/node/api/fixture.h"

#include <stdio.h>

#include <mesh/cpp_support.h>

#include "base/term/wire.h"
#include "support/fixtures/setup.h"
#include "support/limits.h"

static bool is_nil(mesh_term term)
{
    return mesh_match(term, "nil") == MESH_OK;
}

/* The last log event about a refused term, and the number of such events. */
static struct {
    atomic_int count;
    char function[32], term[16], error[24];
    int64_t offset;
} refusal;

static void note_field(const mesh_log_field *f)
{
    const struct {
        const char *key;
        char *text;
        size_t size;
    } texts[] = {{"function", refusal.function, sizeof refusal.function},
                 {"term", refusal.term, sizeof refusal.term},
                 {"error", refusal.error, sizeof refusal.error}};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (strcmp(f->key, texts[i].key) == 0)
            snprintf(texts[i].text, texts[i].size, "%.*s", (int)f->bytes.len, (const char *)f->bytes.data);
    if (strcmp(f->key, "offset") == 0)
        refusal.offset = f->number;
}

static void note_refusal(void *context, const mesh_log_event *event)
{
    (void)context;
    if (strcmp(event->message, "term rejected") != 0)
        return;
    for (size_t i = 0; i < event->count; i++)
        note_field(&event->fields[i]);
    atomic_fetch_add(&refusal.count, 1);
}

/* Checks that exactly one more refusal has been logged, and that it has these fields. */
static void check_refusal(int *count, const char *function, const char *term, const char *error, size_t offset)
{
    assert_int_equal(atomic_load(&refusal.count), ++*count);
    assert_string_equal(refusal.function, function);
    assert_string_equal(refusal.term, term);
    assert_string_equal(refusal.error, error);
    assert_int_equal(refusal.offset, offset);
}

static void start_logging(uint32_t max_message)
{
    mesh_node_options o = {.max_message = max_message, .log = note_refusal, .log_level = MESH_LOG_DEBUG};
    restart(&o);
    atomic_store(&refusal.count, 0);
}

/* Invalid terms. `bad_terms` lists each with the offset of its fault. */
static const uint8_t cut[] = {109, 0, 0, 0, 9, 'x'}, trailing[] = {97, 1, 97, 2},
                     inside[] = {104, 2, 97, 1, 119, 1, 0xff},   /* {1, an atom that is not UTF-8} */
    twice[] = {104, 1, 116, 0, 0, 0, 2, 97, 1, 106, 97, 1, 106}; /* {%{1 => [], 1 => []}} */
static uint8_t large[1 << 12] = {109, 0, 0, 1 << 3, 0};          /* The header announces 2048 bytes, but more follow. */
static const struct {
    mesh_term term;
    size_t offset;
} bad_terms[] = {
    {{cut, sizeof cut, NULL}, 0},
    {{trailing, sizeof trailing, NULL}, 2},
    {{inside, sizeof inside, NULL}, 4},
    {{twice, sizeof twice, NULL}, 2},
    {{cut, 0, NULL}, 0},
    {{large, sizeof large, NULL}, 5 + 2048},
    {{NULL, 100, NULL}, 0},
};
enum { BAD_TERMS = sizeof bad_terms / sizeof *bad_terms };

static void never_done(void *context, int error, const mesh_result *result)
{
    (void)context, (void)error, (void)result;
    abort();
}

/* Checks that every function that takes a request refuses this one, reports where the fault is, and starts no
 * process. */
static void check_bad_request(const mesh_request *r, const char *term, int error, size_t offset, int *count)
{
    mesh_result result;
    const char *name = mesh_error_name(error);
    assert_int_equal(mesh_call(node, r, &result), error);
    assert_int_equal(result.fault_at, offset);
    assert_int_equal(result.fault_in_init_arg, strcmp(term, "init_arg") == 0);
    assert_true(is_nil(result.value));
    assert_int_equal(result.pid.number, 0);
    mesh_result_release(&result);
    check_refusal(count, "mesh_call", term, name, offset);
    assert_int_equal(mesh_cast(node, r), error);
    check_refusal(count, "mesh_cast", term, name, offset);
    assert_int_equal(mesh_call_async(node, r, never_done, NULL), error);
    check_refusal(count, "mesh_call_async", term, name, offset);
    mesh_queue *queue;
    mesh_completion completion;
    assert_int_equal(mesh_queue_create(node, &queue), MESH_OK);
    assert_int_equal(mesh_call_queued(node, r, queue, NULL), error);
    check_refusal(count, "mesh_call_queued", term, name, offset);
    assert_false(mesh_queue_take(queue, &completion));
    mesh_queue_destroy(queue);
    assert_int_equal(script_count(&script.inits), 0);
}

FIXTURE(set_up, tear_down)

TEST(test_bad_terms)
{
    int count = 0;
    start_logging(0);
    mesh_request r = {.module = "Agent", .capability = "test", .id = mesh_str("x")};
    for (size_t i = 0; i < BAD_TERMS; i++) {
        r.payload = bad_terms[i].term;
        r.init_arg = (mesh_term){0};
        check_bad_request(&r, "payload", MESH_EBADTERM, bad_terms[i].offset, &count);
        r.init_arg = bad_terms[i].term;
        r.payload = (mesh_term){0};
        check_bad_request(&r, "init_arg", MESH_EBADTERM, bad_terms[i].offset, &count);
    }
    const mesh_stats stats = stats_of(node);
    assert_int_equal(stats.processes + stats.activations + stats.calls + stats.casts, 0);
}

/* The fault offset of one call must not appear in the result of the next. */
TEST(test_offset_is_of_this_call)
{
    mesh_request r = {.module = "Agent", .capability = "test", .id = mesh_str("x"), .init_arg = bad_terms[1].term};
    mesh_result result;
    assert_int_equal(mesh_call(node, &r, &result), MESH_EBADTERM);
    assert_int_equal(result.fault_at, 2);
    r.init_arg = (mesh_term){0};
    assert_int_equal(mesh_call(node, &r, &result), MESH_OK);
    assert_int_equal(result.fault_at, 0);
    assert_false(result.fault_in_init_arg);
    mesh_result_release(&result);
    r.module = "Nobody";
    result.fault_at = 7;
    assert_int_equal(mesh_call(node, &r, &result), MESH_ENOMODULE);
    assert_int_equal(result.fault_at, 0);
}

/* Passes invalid terms to the functions that have no mesh_result, and checks that the log reports the offset
 * instead. */
static int give_badly(struct scene *s)
{
    int64_t wrong = 0;
    int *count = s->arg;
    mesh_pid self;
    mesh_timer timer;
    mesh_self(s->self, &self);
    for (size_t i = 0; i < BAD_TERMS; i++) {
        mesh_term bad = bad_terms[i].term;
        const struct {
            const char *function;
            int error;
        } given[] = {{"mesh_reply", mesh_reply(s->from, bad)},
                     {"mesh_send", mesh_send(s->node, &self, bad)},
                     {"mesh_send_after", mesh_send_after(s->node, 0, &self, bad, &timer)},
                     {"mesh_stop", mesh_stop(s->self, bad)},
                     {"mesh_exit", bad.data == NULL ? MESH_EBADTERM : mesh_exit(s->node, &self, bad)}};
        for (size_t k = 0; k < sizeof given / sizeof *given; k++)
            wrong += given[k].error != MESH_EBADTERM;
        *count += bad.data == NULL ? 4 : 5;
        wrong += atomic_load(&refusal.count) != *count || refusal.offset != (int64_t)bad_terms[i].offset;
    }
    return reply_number(s->from, wrong); /* The failed replies have left the call open. */
}

TEST(test_bad_terms_from_a_handler)
{
    int count = 0;
    start_logging(0);
    assert_int_equal(act_number(node, "x", give_badly, &count), 0);
    assert_true(count > 0);
    assert_int_equal(act_number(node, "x", act_add, NULL), 1); /* The process has not stopped. */
    assert_int_equal(script_count(&script.infos), 0);
}

static int crash_badly(struct scene *s)
{
    return mesh_crash(s->self, bad_terms[1].term);
}

TEST(test_bad_reason_of_a_crash)
{
    int count = 0;
    mesh_result result;
    start_logging(0);
    assert_int_equal(act_call(node, "x", crash_badly, NULL, &result), MESH_ECRASHED);
    assert_int_equal(mesh_match(result.value, ":MESH_ECRASHED"), MESH_OK);
    check_refusal(&count, "mesh_crash", "reason", "MESH_EBADTERM", 2);
    mesh_result_release(&result);
}

TEST(test_max_message)
{
    int count = 0;
    start_logging(1000);
    static uint8_t space[1001];
    mesh_buf payload;
    mesh_buf_init(&payload);
    mesh_bytes fits = {space, 995}, over = {space, 996};
    assert_int_equal(mesh_build(&payload, "~b", over), MESH_OK);
    mesh_request r = act_request("x", &payload);
    /* The offset is that of the first byte over the limit. */
    check_bad_request(&r, "payload", MESH_ETOOBIG, 1000, &count);
    r.init_arg = r.payload;
    r.payload = (mesh_term){0};
    check_bad_request(&r, "init_arg", MESH_ETOOBIG, 1000, &count);
    assert_int_equal(mesh_build(&payload, "~b", fits), MESH_OK);
    r = act_request("x", &payload);
    mesh_result result;
    assert_int_equal(mesh_call(node, &r, &result), MESH_OK);
    mesh_result_release(&result);
    mesh_buf_fini(&payload);
}

static int check_deep(struct scene *s)
{
    const mesh_buf *deep = s->arg;
    size_t offset = 0;
    int error = mesh_term_check(deep->data, deep->len, NULL, &offset);
    return reply_number(s->from, error == MESH_ETOOBIG ? (int64_t)offset : -error);
}

/* A handler with the smallest stack can check a term of the maximum depth, and one that is a level deeper. */
TEST(test_check_on_a_small_stack)
{
    mesh_node_options o = {.stack_bytes = 16 << 10};
    mesh_buf deep;
    mesh_buf_init(&deep);
    restart(&o);
    for (uint32_t i = 0; i < MESH_TERM_MAX_DEPTH; i++)
        assert_int_equal(mesh_put_tuple(&deep, 1), MESH_OK);
    assert_int_equal(mesh_put_int(&deep, 1), MESH_OK);
    assert_int_equal(act_number(node, "x", check_deep, &deep), -MESH_OK);
    deep.data[deep.len - 2] = 104; /* Replaces the integer by a tuple of one element. */
    deep.data[deep.len - 1] = 1;
    assert_int_equal(mesh_put_int(&deep, 1), MESH_OK);
    assert_int_equal(act_number(node, "x", check_deep, &deep), 2 * MESH_TERM_MAX_DEPTH);
    mesh_buf_fini(&deep);
}

static int check_stack(struct scene *s)
{
    return reply_number(s->from, mesh_cpp_check_stack(*(const size_t *)s->arg, NULL));
}

TEST(test_room_for_codecs)
{
    restart(&(mesh_node_options){.stack_bytes = 8 << 20});
    assert_int_equal(act_number(node, "x", check_stack, &(size_t){8 << 20}), MESH_ETOOBIG);
    assert_int_equal(act_number(node, "x", check_stack, &(size_t){7 << 20}), MESH_OK);
    assert_int_equal(times_reached(node, "stack_bytes"), 1);
}

/* Prints a malformed term of deeply nested funs, in which each fun has the next one in the place of its index. */
static int inspect_nested_funs(struct scene *s)
{
    enum { FUNS = 20000, FUN_BYTES = 33 };
    static uint8_t funs[FUNS][FUN_BYTES];
    for (uint32_t i = 0; i < FUNS; i++) {
        funs[i][0] = TAG_NEW_FUN;
        store_be32(&funs[i][1], (FUNS - i) * FUN_BYTES - 1);
        memcpy(&funs[i][FUN_BYTES - 3], (uint8_t[]){TAG_SMALL_ATOM, 1, 'm'}, 3);
    }
    mesh_buf text;
    mesh_buf_init(&text);
    const int error = mesh_inspect((mesh_term){.data = (uint8_t *)funs, .len = sizeof funs}, &text);
    mesh_buf_fini(&text);
    return reply_number(s->from, error);
}

TEST(test_inspect_does_not_recurse)
{
    assert_int_equal(act_number(node, "x", inspect_nested_funs, NULL), MESH_EBADTERM);
}

int main(void)
{
    return cases_run(variant_begin, variant_end);
}
