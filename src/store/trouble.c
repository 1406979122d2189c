/* The kinds of a store's trouble: see trouble.h and reason.h. */
#include "store/trouble.h"

#include <errno.h>

#include "base/util/reason.h"
#include "store/front.h"

int store_explain_as(store_reason *why, enum store_cause cause, const char *format, ...)
{
    why->cause = cause;
    REASON_FORMAT(why->text, format);
    return MESH_ESYSTEM;
}

enum store_cause store_cause_of_errno(int error)
{
    return error == ENOSPC || error == EDQUOT || error == EFBIG ? STORE_CAUSE_SPACE : STORE_CAUSE_OTHER;
}

int store_pass_reason(int error, const store_reason *failure, mesh_reason *why)
{
    return failure->text[0] != '\0' ? reason_set(why, error, "%s", failure->text) : error;
}

enum store_condition store_read_condition(struct store *store, mesh_reason *why)
{
    enum store_condition trouble = STORE_UNTROUBLED;
    pthread_mutex_lock(&store->lock);
    if (store->unreadable.logged_ns != 0 && store->load_failed_ns != 0) {
        trouble = STORE_UNREACHABLE;
        reason_fail(why, "%s", store->unreadable.why.text);
    } else if (store->health.failing_since_ms != 0) {
        trouble = store->failure_cause == STORE_CAUSE_SPACE ? STORE_FULL : STORE_FAILING;
        *why = store->health.why;
    }
    pthread_mutex_unlock(&store->lock);
    if (trouble != STORE_UNTROUBLED)
        return trouble;
    struct store_health health;
    store_read_health(store, &health);
    if (health.failing_since_ms == 0)
        return STORE_UNTROUBLED;
    *why = health.why;
    return STORE_STALLED;
}
