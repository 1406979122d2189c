/* A durable module that checks the posts of one account, and its own reminders.
 *
 * The account posts {Value, Token, Previous} for each update. The values must arrive as 1, 2, 3, ..., and Previous must
 * be the token of the last post, or else that one came from a state that was lost. A token that comes again belongs to
 * an update that was applied twice. Each post sets a reminder, which carries the value. Any call returns {:ok, Posts,
 * Misplaced, Repeated, Reminders, ReminderSum}: see struct tally_record in history.h. */
#include "tally.h"

#include <inttypes.h>
#include <string.h>
#include <time.h>

enum { TALLY_TOKENS = 64 }; /* enough for about a minute of an account's updates */

struct tally {
    int64_t posts, misplaced, repeated, reminders, reminder_sum;
    uint32_t tokens[TALLY_TOKENS];
};

static int tally_restore(mesh_process *self, void *state, mesh_term snapshot)
{
    mesh_bytes bytes;
    (void)self;
    if (mesh_match(snapshot, "~b", &bytes) != MESH_OK || bytes.len != sizeof(struct tally))
        return MESH_ENOMATCH;
    memcpy(state, bytes.data, bytes.len);
    return MESH_OK;
}

static int tally_snapshot(mesh_process *self, const void *state, mesh_buf *out)
{
    const mesh_bytes bytes = {state, sizeof(struct tally)};
    (void)self;
    return mesh_build(out, "~b", bytes);
}

static int tally_remind(mesh_process *self, int64_t value, uint32_t delay_ms)
{
    char name[24];
    struct timespec now;
    mesh_buf message;
    snprintf(name, sizeof name, "%" PRId64, value);
    clock_gettime(CLOCK_REALTIME, &now);
    const uint64_t at_ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000 + delay_ms;
    mesh_buf_init(&message);
    int error = mesh_build(&message, "~i", value);
    error = error ? error : mesh_remind(self, name, at_ms, 0, mesh_buf_term(&message));
    mesh_buf_fini(&message);
    return error;
}

static int tally_handle_post(mesh_process *self, void *state, mesh_term message)
{
    struct tally *t = state;
    int64_t value;
    uint32_t token, previous;
    if (mesh_match(message, "{~i, ~u, ~u}", &value, &token, &previous) != MESH_OK)
        return mesh_crash(self, message);
    t->misplaced += value != t->posts + 1 || previous != t->tokens[t->posts % TALLY_TOKENS];
    t->posts++;
    for (size_t i = 0; i < TALLY_TOKENS; i++)
        t->repeated += t->tokens[i] == token;
    t->tokens[t->posts % TALLY_TOKENS] = token;
    return tally_remind(self, t->posts, token % TALLY_REMINDER_MAX_MS);
}

static int tally_handle_reminder(mesh_process *self, void *state, mesh_term message)
{
    struct tally *t = state;
    int64_t value;
    if (mesh_match(message, "{:reminder, _, _, _, ~i}", &value) != MESH_OK)
        return mesh_crash(self, message);
    t->reminders++;
    t->reminder_sum += value;
    return MESH_OK;
}

static int tally_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    const struct tally *t = state;
    (void)self, (void)message;
    return mesh_replyf(from, "{:ok, ~i, ~i, ~i, ~i, ~i}", t->posts, t->misplaced, t->repeated, t->reminders,
                       t->reminder_sum);
}

const mesh_module tally_module = {.size = sizeof tally_module,
                                  .name = "Tally",
                                  .state_size = sizeof(struct tally),
                                  .durable = true,
                                  .restore = tally_restore,
                                  .snapshot = tally_snapshot,
                                  .handle_call = tally_handle_call,
                                  .handle_cast = tally_handle_post,
                                  .handle_info = tally_handle_reminder};
