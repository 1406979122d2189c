/* Test module Clerk, which produces every problem that the dashboard can show. Its state counts its requests.
 *
 *    {:ask, Id, Message}    calls another clerk           {:later, Id}          calls it after half a second
 *    :rest                  waits in mesh_blocking        :hang                 blocks its thread
 *    {:fail, Reason}        crashes                       {:think, Rounds}      uses CPU time
 *    {:file, Bytes}         grows its state by Bytes      {:round, From, To}    calls the clerks with these numbers
 *    :dawdle                never finishes a snapshot     {:hire, From, To}     starts them by casts
 *    {:nap, Ms}             waits in mesh_blocking        {:pester, Id, N}      calls that clerk N times
 *    {:leak, Bytes}         never frees that memory       {:announce, N}        broadcasts N events
 *    :pay                   calls the service "payments"
 *    :remind                sets a reminder; only with CLERK_DURABLE, which builds the module Teller
 *    {:post, Id}            posts to a capability that no node has; likewise
 *    {:misdirect, Id}       posts to a module that no node has; likewise
 *    {:backlog, N}          sets N reminders that are due now, and take half a second each; likewise
 *    :doom                  sets a reminder that fails, and so becomes a dead letter; likewise
 *    {:book, N}             writes N rows to the table "entries", and one with markup to another table; likewise
 *    {:pile, From, To}      writes rows of 100 KB with these numbers to the table "pile"; likewise
 *    {:tag, Name, Value}    sets a tag to a string; likewise
 *
 * Live clients may join and push. With CLERK_PATCHED, the ids that begin with "old" refuse their state. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mesh.h>

#ifndef CLERK_PATCHED
#define CLERK_PATCHED false
#endif
#ifndef CLERK_DURABLE
#define CLERK_DURABLE false
#endif

enum { REST_MS = 600000, LATER_MS = 500, DAY_MS = 86400000, FILES_MAX = 1 << 20 };

struct clerk {
    int asked;
    uint32_t files;
    bool dawdles;
};

static void rest(void *ms)
{
    while (poll(NULL, 0, *(const int *)ms) < 0 && errno == EINTR)
        continue; /* the signal that samples a stuck handler's stack interrupts poll */
}

static int ask(mesh_node *node, mesh_bytes id, mesh_term what)
{
    const mesh_request to = {
        .module = "Clerk", .capability = "office", .id = id, .payload = what, .timeout_ms = REST_MS};
    mesh_result answer;
    const int error = mesh_call(node, &to, &answer);
    mesh_result_release(&answer);
    return error;
}

static int go_round(mesh_node *node, uint32_t from, uint32_t to)
{
    int error = MESH_OK;
    for (uint32_t n = from; n < to && error == MESH_OK; n++) {
        char id[32];
        snprintf(id, sizeof id, "clerk-%u", n);
        error = ask(node, mesh_str(id), (mesh_term){0});
    }
    return error;
}

static int hire(mesh_node *node, uint32_t from, uint32_t to)
{
    int error = MESH_OK;
    for (uint32_t n = from; n < to && error == MESH_OK; n++) {
        char id[32];
        snprintf(id, sizeof id, "clerk-%u", n);
        error = mesh_cast(node, &(mesh_request){.module = "Clerk", .capability = "office", .id = mesh_str(id)});
    }
    return error;
}

static int pester(mesh_node *node, mesh_bytes id, uint32_t times)
{
    int error = MESH_OK;
    for (uint32_t n = 0; n < times && error == MESH_OK; n++)
        error = ask(node, id, (mesh_term){0});
    return error;
}

static int set_chores(mesh_process *self, uint32_t count)
{
    int error = MESH_OK;
    for (uint32_t n = 0; n < count && error == MESH_OK; n++) {
        char name[32];
        snprintf(name, sizeof name, "chore-%u", n);
        error = mesh_remind(self, name, mesh_now_ms(), 0, (mesh_term){0});
    }
    return error;
}

static int book(mesh_process *self, uint32_t count)
{
    static const char page[100000];
    int error = mesh_table_putf(self, "<i>notes</i>", mesh_str("<img src=x>"), "{\"<b>text</b>\", ~b}",
                                ((mesh_bytes){page, sizeof page}));
    for (uint32_t n = 1; n <= count && error == MESH_OK; n++)
        error = mesh_table_putf(self, "entries", mesh_key_int(n), "%{amount: ~u, text: \"rent\"}", 10 * n);
    return error;
}

static int pile(mesh_process *self, uint32_t from, uint32_t to)
{
    static const char page[100000];
    int error = MESH_OK;
    for (uint32_t n = from; n < to && error == MESH_OK; n++)
        error = mesh_table_putf(self, "pile", mesh_key_int(n), "~b", ((mesh_bytes){page, sizeof page}));
    return error;
}

static int leak(uint32_t bytes)
{
    static void *volatile kept;
    void *memory = malloc(bytes);
    kept = memory != NULL ? memset(memory, 1, bytes) : NULL;
    return kept != NULL ? MESH_OK : MESH_ENOMEM;
}

static int announce(mesh_process *self, uint32_t count)
{
    int error = MESH_OK;
    for (uint32_t n = 0; n < count && error == MESH_OK; n++)
        error = mesh_broadcastf(self, "news", "%{number: ~u}", n);
    return error;
}

static int pay(mesh_process *self)
{
    const mesh_fetch_request request = {.size = sizeof request, .service = "payments", .url = "/", .attempts = 1};
    return mesh_fetch(self, "pay", &request, NULL);
}

static int tag(mesh_process *self, mesh_bytes name, mesh_bytes value)
{
    char text[MESH_NAME_SIZE];
    snprintf(text, sizeof text, "%.*s", (int)name.len, (const char *)name.data);
    return mesh_tag(self, text, value);
}

static int nod(mesh_process *self, void *state, mesh_term message)
{
    (void)self;
    (void)state;
    (void)message;
    return MESH_OK;
}

static int remind(mesh_process *self, void *state, mesh_term message)
{
    mesh_term doom;
    (void)state;
    if (mesh_match(message, "{:reminder, _, _, _, _}") != MESH_OK)
        return MESH_OK;
    if (mesh_match(message, "{:reminder, \"audit\", _, _, ~t}", &doom) == MESH_OK)
        return mesh_crash(self, doom);
    return mesh_blocking(mesh_process_node(self), rest, &(int){LATER_MS});
}

static int work(mesh_process *self, struct clerk *clerk, mesh_term message)
{
    mesh_node *node = mesh_process_node(self);
    mesh_bytes id, value;
    mesh_term what;
    uint32_t n, to;
    if (mesh_match(message, "{:book, ~u}", &n) == MESH_OK)
        return book(self, n);
    if (mesh_match(message, "{:pile, ~u, ~u}", &n, &to) == MESH_OK)
        return pile(self, n, to);
    if (mesh_match(message, "{:leak, ~u}", &n) == MESH_OK)
        return leak(n);
    if (mesh_match(message, "{:announce, ~u}", &n) == MESH_OK)
        return announce(self, n);
    if (mesh_match(message, ":pay") == MESH_OK)
        return pay(self);
    if (mesh_match(message, "{:tag, ~b, ~b}", &id, &value) == MESH_OK)
        return tag(self, id, value);
    if (mesh_match(message, "{:ask, ~b, ~t}", &id, &what) == MESH_OK)
        return ask(node, id, what);
    if (mesh_match(message, "{:later, ~b}", &id) == MESH_OK) {
        mesh_blocking(node, rest, &(int){LATER_MS});
        return ask(node, id, (mesh_term){0});
    }
    if (mesh_match(message, "{:round, ~u, ~u}", &n, &to) == MESH_OK)
        return go_round(node, n, to);
    if (mesh_match(message, "{:hire, ~u, ~u}", &n, &to) == MESH_OK)
        return hire(node, n, to);
    if (mesh_match(message, "{:pester, ~b, ~u}", &id, &n) == MESH_OK)
        return pester(node, id, n);
    if (mesh_match(message, "{:nap, ~u}", &n) == MESH_OK)
        return mesh_blocking(node, rest, &(int){(int)n});
    if (mesh_match(message, "{:backlog, ~u}", &n) == MESH_OK)
        return set_chores(self, n);
    if (mesh_match(message, ":rest") == MESH_OK)
        return mesh_blocking(node, rest, &(int){REST_MS});
    if (mesh_match(message, ":remind") == MESH_OK)
        return mesh_remind(self, "interest", UINT64_C(4102444800000), DAY_MS, message);
    if (mesh_match(message, "{:post, ~b}", &id) == MESH_OK)
        return mesh_post(self,
                         &(mesh_request){.module = "Teller", .capability = "abroad", .id = id, .payload = message});
    if (mesh_match(message, "{:misdirect, ~b}", &id) == MESH_OK)
        return mesh_post(self,
                         &(mesh_request){.module = "Auditor", .capability = "bank", .id = id, .payload = message});
    if (mesh_match(message, ":doom") == MESH_OK)
        return mesh_remind(self, "audit", 0, 0, message);
    if (mesh_match(message, ":dawdle") == MESH_OK)
        clerk->dawdles = true;
    if (mesh_match(message, ":hang") == MESH_OK)
        rest(&(int){REST_MS});
    if (mesh_match(message, "{:file, ~u}", &n) == MESH_OK && n <= FILES_MAX)
        clerk->files = n;
    if (mesh_match(message, "{:think, ~u}", &n) == MESH_OK)
        for (volatile uint32_t i = 0; i < n; i++)
            continue;
    return MESH_OK;
}

static int answer(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct clerk *clerk = state;
    mesh_term reason;
    clerk->asked++;
    if (mesh_match(message, "{:fail, ~t}", &reason) == MESH_OK)
        return mesh_crash(self, reason);
    if (mesh_match(message, "{:join, _, _}") == MESH_OK || mesh_match(message, "{:event, _, _, _}") == MESH_OK)
        return mesh_replyf(from, "{:ok, %{}}");
    const int error = work(self, clerk, message);
    return error == MESH_OK ? mesh_replyf(from, "~i", clerk->asked) : mesh_replyf(from, "~a", mesh_error_name(error));
}

static int keep(mesh_process *self, const void *state, mesh_buf *out)
{
    static char paper[FILES_MAX];
    const struct clerk *clerk = state;
    const mesh_bytes files = {paper, clerk->files};
    (void)self;
    if (clerk->dawdles)
        rest(&(int){REST_MS});
    return mesh_build(out, "%{asked: ~i, note: \"<b>text</b>\", files: ~b}", clerk->asked, files);
}

static int restore(mesh_process *self, void *state, mesh_term kept)
{
    struct clerk *clerk = state;
    if (CLERK_PATCHED && mesh_id(self).len >= 3 && memcmp(mesh_id(self).data, "old", 3) == 0)
        return MESH_ENOMATCH;
    return mesh_match(kept, "%{asked: ~i}", &clerk->asked);
}

static const mesh_module module = {.size = sizeof module,
                                   .name = CLERK_DURABLE ? "Teller" : "Clerk",
                                   .state_size = sizeof(struct clerk),
                                   .handle_call = answer,
                                   .handle_cast = nod,
                                   .handle_info = remind,
                                   .snapshot = keep,
                                   .restore = restore,
                                   .durable = CLERK_DURABLE,
                                   .reminder_attempts = CLERK_DURABLE};

MESH_PLUGIN(&module);
