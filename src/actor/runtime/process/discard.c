/* The counts and logs of discarded states and messages: see discard.h. */
#include "actor/runtime/process/discard.h"

#include <assert.h>

#include "actor/runtime/metrics/stats.h"
#include "actor/runtime/runtime.h"
#include "base/util/clock.h"
#include "base/util/threads/simulation.h"

enum { STATES = 1 << DISCARD_STATE, MESSAGES = 1 << DISCARD_CAST | 1 << DISCARD_INFO, REPLIES = 1 << DISCARD_REPLY };

enum discard_weight { NO_LOSS, LOSS, ENDING_LOSS };

#define DISCARD_REPORT_NS UINT64_C(1000000000)

static const char *const discard_kind_names[DISCARD_KINDS] = {"state", "cast", "info", "reply"};

static const struct discard_rule {
    const char *name;
    unsigned kinds;
    enum discard_weight weight;
} discard_rules[DISCARD_CAUSES] = {
#define DISCARD(cause, name, kinds, weight) {name, kinds, weight},
#include "actor/runtime/process/discard.def"
};

static bool discard_is_loss(enum discard_cause cause)
{
    return discard_rules[cause].weight != NO_LOSS;
}

/* Whether a discard fails a drain or a stop. A discarded info never does, since a node cannot keep others from sending
 * to the pids that its drain or stop ends. */
static bool discard_fails_ending(enum discard_kind kind, enum discard_cause cause)
{
    return kind != DISCARD_INFO && discard_rules[cause].weight == ENDING_LOSS;
}

void discards_init(struct discards *discards)
{
    discards->log_states = (struct log_limit)LOG_LIMIT(1000); /* a high limit, as each line names a lost state's id */
    for (enum discard_cause cause = 0; cause < DISCARD_CAUSES; cause++)
        discards->log_casts[cause] = (struct log_limit)LOG_LIMIT(1);
}

enum discard_cause discard_cause_of(int error)
{
    switch (error) {
    case MESH_ECRASHED:
        return DISCARD_BEHIND_CRASH;
    case MESH_EINIT:
        return DISCARD_FAILED_START;
    case MESH_ENOPROCESS:
        return DISCARD_NO_PROCESS;
    case MESH_ENOMODULE:
    case MESH_EDENIED:
    case MESH_EBACKOFF:
    case MESH_EINVAL: /* this and the next three errors mean that a remote client's request is malformed */
    case MESH_ENOMATCH:
    case MESH_EBADID:
    case MESH_EBADNAME:
        return DISCARD_REFUSED;
    case MESH_ESTOPPING:
        return DISCARD_INTERRUPTED;
    case MESH_ENOTSAVED:
        return DISCARD_NOT_SAVED;
    case MESH_EBUSY:
    case MESH_ELIMIT:
    case MESH_ENOMEM:
    case MESH_ETOOBIG:
        return DISCARD_LIMIT;
    default:
        return DISCARD_NO_ROUTE;
    }
}

OFF_PATH void discard(struct runtime *rt, const struct worker *w, enum discard_kind kind, enum discard_cause cause)
{
    assert((discard_rules[cause].kinds >> kind & 1) != 0);
    const uint32_t stripe = w != NULL ? w->index % DISCARD_STRIPES : 0;
    atomic_fetch_add(&rt->discards.count[stripe][kind][cause], 1);
    if (kind != DISCARD_STATE && discard_is_loss(cause) && !atomic_load(&rt->discards.is_unreported) &&
        !atomic_exchange(&rt->discards.is_unreported, true))
        watchdog_notice(&rt->watchdog);
}

void discard_state(struct runtime *rt, enum discard_cause cause, const mesh_store_key *key)
{
    discard(rt, NULL, DISCARD_STATE, cause);
    log_limited(&rt->log, &rt->discards.log_states, clock_now_ns(), MESH_LOG_ERROR, "giving up an unsaved change",
                log_name("module", mesh_str(key->module)), log_name("capability", mesh_str(key->capability)),
                log_bytes("id", key->id));
}

OFF_PATH void discard_message(struct runtime *rt, struct worker *w, uint32_t class_index, enum discard_kind kind,
                              enum discard_cause cause)
{
    discard(rt, w, kind, cause);
    stats_note(rt, w, class_index, COUNT_DROPPED);
}

void discard_log_cast(struct runtime *rt, enum discard_cause cause, mesh_bytes capability, mesh_bytes module, int error)
{
    log_limited(&rt->log, &rt->discards.log_casts[cause], clock_now_ns(), MESH_LOG_WARN, "cast dropped",
                log_name("capability", capability), log_name("module", module),
                log_name("error", mesh_str(mesh_error_name(error))));
}

static uint64_t discard_count(const struct runtime *rt, enum discard_kind kind, enum discard_cause cause)
{
    uint64_t count = 0;
    for (size_t stripe = 0; stripe < DISCARD_STRIPES; stripe++)
        count += atomic_load(&rt->discards.count[stripe][kind][cause]);
    return count;
}

void discards_report(struct runtime *rt, uint64_t now_ns)
{
    struct discards *d = &rt->discards;
    if (!atomic_load(&d->is_unreported) || now_ns < d->next_report_ns ||
        (rt->simulation != NULL && rt->simulation->is_ending)) /* a test may end with work in progress */
        return;
    atomic_store(&d->is_unreported, false);
    d->next_report_ns = now_ns != UINT64_MAX ? now_ns + DISCARD_REPORT_NS : 0;
    for (enum discard_kind kind = DISCARD_CAST; kind < DISCARD_KINDS; kind++) {
        for (enum discard_cause cause = 0; cause < DISCARD_CAUSES; cause++) {
            const uint64_t count = discard_count(rt, kind, cause) - d->reported[kind][cause];
            d->reported[kind][cause] += count;
            if (count > 0 && discard_is_loss(cause))
                log_write(&rt->log, MESH_LOG_WARN, "accepted messages lost",
                          log_name("kind", mesh_str(discard_kind_names[kind])),
                          log_name("cause", mesh_str(discard_rules[cause].name)), log_number("count", (int64_t)count));
        }
    }
}

static uint64_t discard_count_losses(const struct runtime *rt, enum discard_kind kind)
{
    uint64_t count = 0;
    for (enum discard_cause cause = 0; cause < DISCARD_CAUSES; cause++)
        count += discard_fails_ending(kind, cause) ? discard_count(rt, kind, cause) : 0;
    return count;
}

void discard_open_account(struct runtime *rt, struct discard_account *account)
{
    for (enum discard_kind kind = 0; kind < DISCARD_KINDS; kind++)
        atomic_store_explicit(&account->before[kind], discard_count_losses(rt, kind), memory_order_release);
}

/* The acquire pairs with the release in discard_open_account, so that the subtraction below cannot underflow. */
uint64_t discard_losses(const struct runtime *rt, const struct discard_account *account, enum discard_kind kind)
{
    const uint64_t before = atomic_load_explicit(&account->before[kind], memory_order_acquire);
    return discard_count_losses(rt, kind) - before;
}

bool discard_read(const struct runtime *rt, size_t index, mesh_discard *out)
{
    for (enum discard_kind kind = 0; kind < DISCARD_KINDS; kind++) {
        for (enum discard_cause cause = 0; cause < DISCARD_CAUSES; cause++) {
            if ((discard_rules[cause].kinds >> kind & 1) == 0 || index-- > 0)
                continue;
            *out = (mesh_discard){discard_kind_names[kind], discard_rules[cause].name, discard_is_loss(cause),
                                  discard_count(rt, kind, cause)};
            return true;
        }
    }
    return false;
}
