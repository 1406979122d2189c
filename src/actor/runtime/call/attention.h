/* Waiting calls that leave a process: the callback handle_leaving, and the removal of their elements from its lists.
 *
 * A process is *attentive* once it has run a method that replies later, has allowed a repeat, or has deferred a reply
 * in a module with handle_leaving. Its messages then skip the fast path, and each is preceded by a check. So no handler
 * finds a call open whose deadline has passed, or whose caller is known to be gone, and a caller that retries at once
 * does not meet its earlier call.
 *
 * The callback runs as the handler of a MESSAGE_LEAVING, which is put before the message that has led to it. It is told
 * once for all the calls that leave together, so its search of the state is not repeated for each of them.
 *
 * These functions run on the process's coroutine. */
#ifndef ACTOR_RUNTIME_CALL_ATTENTION_H
#define ACTOR_RUNTIME_CALL_ATTENTION_H

#include <stdbool.h>

#include "actor/runtime/actor.h"
#include "actor/runtime/process/relations.h"

struct coroutine;

static inline bool attention_has_begun(const struct actor *a)
{
    return a->relations != NULL && a->relations->is_attentive;
}

/* Makes a process attentive for the rest of its activation. */
void attention_begin(struct actor *a);

/* Prepares an attentive process for m. Returns true if it has put m back, behind a MESSAGE_LEAVING. */
bool attention_intercept(struct coroutine *c, struct actor *a, struct message *m);

#endif
