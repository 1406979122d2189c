/* Tests of a node on a system without membarrier, as in some emulators and sandboxes. The node logs this. An
 * overrunning handler then blocks its worker, and is still reported, but without its name. The linker wraps the
 * library's syscall() so that membarrier fails. */
#include "support/fixtures/setup.h"
#include "unit/node/api/fixture.h"

#include <errno.h>
#include <sys/syscall.h>

long __real_syscall(long number, long a, long b, long c, long d, long e, long f);
long __wrap_syscall(long number, long a, long b, long c, long d, long e, long f);

static atomic_int asked; /* The number of calls of membarrier. */

long __wrap_syscall(long number, long a, long b, long c, long d, long e, long f)
{
    if (number != SYS_membarrier)
        return __real_syscall(number, a, b, c, d, e, f);
    atomic_fetch_add(&asked, 1);
    errno = ENOSYS;
    return -1;
}

static struct gate warned = GATE_INIT, reported = GATE_INIT;
static char module[32];
static size_t id_len;

static void note(void *context, const mesh_log_event *event)
{
    (void)context;
    if (strstr(event->message, "membarrier unavailable") != NULL)
        gate_add(&warned);
    if (strstr(event->message, "handler is stuck") == NULL)
        return;
    for (size_t i = 0; i < event->count; i++) {
        const mesh_log_field *f = &event->fields[i];
        if (strcmp(f->key, "module") == 0)
            memcpy(module, f->bytes.data, f->bytes.len < sizeof module ? f->bytes.len : sizeof module - 1);
        if (strcmp(f->key, "id") == 0)
            id_len = f->bytes.len;
    }
    gate_add(&reported);
}

struct late {
    struct gate in;
    atomic_bool go_on;
};

static int spin(struct scene *s)
{
    struct late *late = s->arg;
    gate_add(&late->in);
    for (uint64_t until = now_ms() + PATIENCE_MS; !atomic_load(&late->go_on) && now_ms() < until;)
        ;
    return act_ok(s);
}

static void done(void *context, int error, const mesh_result *result)
{
    (void)result;
    gate_add(&((struct gate *)context)[error != MESH_OK]);
}

static void call_later(const char *id, act_fn fn, const void *arg, struct gate *outcomes)
{
    mesh_buf message;
    act_message(&message, fn, arg);
    mesh_request r = act_request(id, &message);
    r.timeout_ms = 2 * PATIENCE_MS;
    assert_int_equal(mesh_call_async(node, &r, done, outcomes), MESH_OK);
    mesh_buf_fini(&message);
}

FIXTURE(set_up, tear_down)

TEST(test_missing_membarrier_is_logged)
{
    assert_int_equal(gate_count(&warned), 1);
    assert_int_equal(atomic_load(&asked), 1); /* The node has tried membarrier once, at its start. */
    assert_int_equal(act_number(node, "x", act_add, NULL), 1);
}

static int call_within(const char *id, uint32_t timeout_ms)
{
    mesh_buf message;
    mesh_result result;
    act_message(&message, act_add, NULL);
    mesh_request r = act_request(id, &message);
    r.timeout_ms = timeout_ms;
    int rc = mesh_call(node, &r, &result);
    mesh_result_release(&result);
    mesh_buf_fini(&message);
    return rc;
}

/* No other process is served while a handler occupies the only worker. Afterwards all are. */
TEST(test_an_overrunning_handler_keeps_its_worker)
{
    static struct late late = {.in = GATE_INIT};
    static struct gate first[2] = {GATE_INIT, GATE_INIT}, second[2] = {GATE_INIT, GATE_INIT};
    const int before = gate_count(&reported);
    call_later("late", spin, &late, first);
    gate_await(&late.in, 1);
    call_later("other", act_add, NULL, second);
    gate_await(&reported, before + 1);
    assert_string_equal(module, "(unknown)");
    assert_int_equal(id_len, 0);
    assert_int_equal(call_within("third", 100), MESH_ETIMEOUT);
    assert_int_equal(gate_count(&second[0]) + gate_count(&second[1]), 0);
    assert_int_equal(stats_of(node).stuck, 1);
    assert_int_equal(gate_count(&reported), before + 1); /* One overrun is reported only once. */
    atomic_store(&late.go_on, true);
    gate_await(&first[0], 1);
    gate_await(&second[0], 1);
    assert_int_equal(act_number(node, "late", act_add, NULL), 1);
    assert_int_equal(atomic_load(&asked), 2); /* Each of this file's two nodes has tried membarrier at its start. */
}

int main(void)
{
    node_options = (mesh_node_options){.workers = 1, .stuck_ms = 20, .log = note, .log_level = MESH_LOG_WARN};
    return cases_run(NULL, NULL);
}
