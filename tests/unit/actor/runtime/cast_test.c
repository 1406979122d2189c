/* Tests of the fast path of casts and sends, whose hints and cached classes may be stale: every message must reach its
 * own receiver, once, whole and in order. */
#include "support/agent.h"

#include <sched.h>

#include "actor/runtime/routing/hints.h"
#include "support/fixtures/setup.h"

enum { MODULES = 3, IDS = 150, RECEIVERS = MODULES * IDS, ID_SIZE = 64, FILL_MAX = 20000 };

static const char *const module_names[MODULES] = {"Red", "Green", "Blue"};
static atomic_int received[RECEIVERS], total, wrong;
static uint8_t fill[FILL_MAX];

/*
 * Returns the id of a receiver. The ids cover every range of lengths that the hash and the comparison treat
 * differently. The long ids differ only in their middle.
 */
static mesh_bytes id_of(int receiver, char text[ID_SIZE])
{
    const int n = receiver / MODULES;
    const int len = n % 4 == 0   ? snprintf(text, ID_SIZE, "%d", n)
                    : n % 4 == 1 ? snprintf(text, ID_SIZE, "id-%d", n)
                    : n % 4 == 2 ? snprintf(text, ID_SIZE, "account-%d", n)
                                 : snprintf(text, ID_SIZE, "tenant-0042/cart-%08d/main/items", n);
    return (mesh_bytes){text, (size_t)len};
}

/* Checks a message {Receiver, Number, Fill}. The process ends after some messages, so that its memory is reused. */
static int receive(mesh_process *self, mesh_term message, int module)
{
    char text[ID_SIZE];
    int receiver = 0, number = 0;
    mesh_bytes bytes = {0};
    const bool is_right = mesh_match(message, "{~i, ~i, ~b}", &receiver, &number, &bytes) == MESH_OK &&
                          receiver % MODULES == module && mesh_id(self).len == id_of(receiver, text).len &&
                          memcmp(mesh_id(self).data, text, mesh_id(self).len) == 0 &&
                          memcmp(bytes.data, fill, bytes.len) == 0 && received[receiver]++ == number;
    wrong += !is_right;
    total++;
    return (receiver + number) % 11 == 0 ? mesh_stop(self, mesh_constant(":normal")) : MESH_OK;
}

static int red_cast(mesh_process *self, void *state, mesh_term message)
{
    return (void)state, receive(self, message, 0);
}

static int green_cast(mesh_process *self, void *state, mesh_term message)
{
    return (void)state, receive(self, message, 1);
}

static int blue_cast(mesh_process *self, void *state, mesh_term message)
{
    return (void)state, receive(self, message, 2);
}

static int answer(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    (void)self, (void)state;
    return mesh_reply(from, message);
}

static mesh_node *start_receivers(uint32_t workers)
{
    int (*const handlers[MODULES])(mesh_process *, void *, mesh_term) = {red_cast, green_cast, blue_cast};
    mesh_node *node = new_node((mesh_node_options){.workers = workers});
    for (int i = 0; i < MODULES; i++) {
        const mesh_module module = {
            .size = sizeof module, .name = module_names[i], .handle_cast = handlers[i], .handle_call = answer};
        assert_int_equal(mesh_register_module(node, &module), MESH_OK);
    }
    assert_int_equal(mesh_register_capability(node, "test", NULL), MESH_OK);
    for (int i = 0; i < RECEIVERS; i++)
        received[i] = 0;
    for (int i = 0; i < FILL_MAX; i++)
        fill[i] = (uint8_t)(i * 7);
    total = wrong = 0;
    return node;
}

/*
 * Casts single messages and bursts of all sizes, and reuses one buffer for all module names. Returns the number of
 * casts, or -1 after an error.
 */
static int send_all(mesh_node *node, void *unused)
{
    static const size_t sizes[] = {0,  1,   7,   30,  48,  49,  50,  51,  52,  53,   54,
                                   55, 112, 113, 114, 115, 116, 117, 118, 119, 1500, FILL_MAX};
    int sent[RECEIVERS] = {0}, count = 0;
    char module[8], text[ID_SIZE];
    uint64_t seed = 1;
    (void)unused;
    for (int round = 0; round < 3000; round++) {
        seed = seed * UINT64_C(6364136223846793005) + 1;
        const int receiver = (int)((seed >> 33) % RECEIVERS), burst = round % 20 == 0 ? 60 : 1;
        snprintf(module, sizeof module, "%s", module_names[receiver % MODULES]);
        const mesh_request to = {.capability = "test", .module = module, .id = id_of(receiver, text)};
        for (int i = 0; i < burst; i++, count++) {
            const mesh_bytes bytes = {fill, sizes[(size_t)(round + i / 8) % (sizeof sizes / sizeof *sizes)]};
            if (mesh_castf(node, &to, "{~i, ~i, ~b}", receiver, sent[receiver]++, bytes) != MESH_OK)
                return -1;
        }
        mesh_result result;
        if (round % 50 == 0) { /* an occasional call lets the receivers run */
            (void)mesh_callf(node, &to, &result, ":ping");
            mesh_result_release(&result);
        }
    }
    return count;
}

static void expect_all_received(mesh_node *node, int count)
{
    assert_true(count > 0);
    for (const uint64_t until_ms = now_ms() + PATIENCE_MS; total < count; sched_yield())
        assert_true(now_ms() < until_ms);
    assert_int_equal(mesh_node_stop(node), MESH_OK);
    assert_int_equal(total, count);
    assert_int_equal(wrong, 0);
}

TEST(casts_of_a_task_reach_their_receivers)
{
    for (uint32_t workers = 1; workers <= 2; workers++) {
        mesh_node *node = start_receivers(workers);
        mesh_task *task;
        int count;
        assert_int_equal(mesh_spawn(node, send_all, NULL, &task), MESH_OK);
        assert_int_equal(mesh_await(task, PATIENCE_MS, &count), MESH_OK);
        expect_all_received(node, count);
    }
}

TEST(casts_of_a_plain_thread_reach_their_receivers)
{
    mesh_node *node = start_receivers(2);
    expect_all_received(node, send_all(node, NULL));
}

TEST(ids_that_differ_only_in_their_middle_have_their_own_hints)
{
    enum { COUNT = 1000 };
    static struct hints hints;
    static uint64_t actors[COUNT];
    char text[ID_SIZE];
    int found = 0;
    for (int i = 0; i < COUNT; i++)
        hints_note(&hints, hint_hash_id(1, id_of(MODULES * (4 * i + 3), text)), (struct actor *)&actors[i]);
    for (int i = 0; i < COUNT; i++)
        found += hints_find(&hints, hint_hash_id(1, id_of(MODULES * (4 * i + 3), text))) == (struct actor *)&actors[i];
    assert_in_range(found, COUNT - 5, COUNT);
}

/* ---- By pid, and to the sender itself ---- */

static int count_info(struct scene *s)
{
    s->agent->n++;
    return MESH_OK;
}

TEST(a_hint_of_a_pid_does_not_lead_to_the_next_user_of_its_memory)
{
    mesh_node *node = agent_node(&(mesh_node_options){.workers = 1});
    for (int round = 0; round < 20; round++) {
        mesh_pid pid;
        assert_int_equal(act_call(node, "a", act_self, &pid, NULL), MESH_OK);
        for (int i = 1; i <= 3; i++) {
            assert_int_equal(act_send(node, &pid, count_info, NULL), MESH_OK);
            assert_int_equal(act_number(node, "a", act_add, &(int){0}), i);
        }
        assert_int_equal(act_call(node, "a", act_stop, NULL, NULL), MESH_OK);
        assert_int_equal(act_number(node, "a", act_add, &(int){0}), 0);
        assert_int_equal(mesh_sendf(node, &pid, ":late"), MESH_ENOPROCESS);
    }
    agent_stop(node);
}

enum { SELF_MAILBOX = 30 };

static const mesh_request itself = {.capability = "test", .module = "Itself", .id = {"a", 1}};
static atomic_int self_sent, self_overfull;

/*
 * Whenever the process's mailbox is empty, sends numbers to the process itself, by id and by pid in turn, until one is
 * refused.
 */
static int itself_handle(mesh_process *self, void *state, mesh_term message)
{
    mesh_node *node = mesh_process_node(self);
    mesh_pid pid;
    int number = -1, rc = MESH_OK;
    (void)state;
    mesh_self(self, &pid);
    wrong += mesh_match(message, "~i", &number) != MESH_OK || number != total;
    for (const bool sends = number == self_sent && number < 5 * SELF_MAILBOX; sends && rc == MESH_OK;) {
        const int next = self_sent + 1;
        rc = next / 7 % 2 == 0 ? mesh_castf(node, &itself, "~i", next) : mesh_sendf(node, &pid, "~i", next);
        self_sent += rc == MESH_OK;
        self_overfull += self_sent - number > SELF_MAILBOX || (rc != MESH_OK && rc != MESH_EBUSY);
    }
    total++;
    return MESH_OK;
}

TEST(messages_to_the_sender_itself_keep_their_order_and_the_limit)
{
    const mesh_module module = {.size = sizeof module,
                                .name = "Itself",
                                .max_mailbox = SELF_MAILBOX,
                                .handle_cast = itself_handle,
                                .handle_info = itself_handle};
    mesh_node *node = new_node((mesh_node_options){.workers = 1, .log_level = MESH_LOG_ERROR});
    serve_module(node, &module, "test");
    total = wrong = 0;
    assert_int_equal(mesh_castf(node, &itself, "~i", 0), MESH_OK);
    expect_all_received(node, 5 * SELF_MAILBOX + 1);
    assert_int_equal(self_overfull, 0);
}
