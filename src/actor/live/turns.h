/* Lets the clients of a process that has fallen behind take turns, so that one user cannot crowd out the others. */
#ifndef ACTOR_LIVE_TURNS_H
#define ACTOR_LIVE_TURNS_H

#include <stdbool.h>
#include <stdint.h>

struct actor;
struct message;
struct runtime;
struct worker;

/* Reorders the mailbox if m, a client's call that was at its front, has waited long. The caller owns the process. */
void turns_arrange(struct worker *w, struct actor *a, const struct message *m);

/* Notes that the application's clients have subjects (user identities). Until then, anonymous clients may fill a
 * mailbox. Runs on any thread. */
void turns_note_subject(struct runtime *rt);

/* These implement the hooks may_queue and tenant of struct client_hooks. */
bool turns_may_queue(const struct actor *a, const struct message *m);
uint64_t turns_tenant(const struct actor *a, const struct message *m);

#endif
