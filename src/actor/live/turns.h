/* Turns for the clients of a process that has fallen behind, so that one subject's flood does not make the calls of
 * all others time out. The anonymous clients count as one subject.
 *
 * Each subject's first few calls keep their places in the mailbox, and its further ones move behind those of the other
 * subjects. A subject's calls keep their order. A call only moves back, as if its client had
 * sent it later, and never behind a signal that ends its join or its process.
 *
 * A subject has a share of requests at each gateway, and together those can exceed a mailbox. So in the last quarter of
 * a mailbox, each subject has a *ration* of requests per second. */
#ifndef ACTOR_LIVE_TURNS_H
#define ACTOR_LIVE_TURNS_H

#include <stdbool.h>
#include <stdint.h>

struct actor;
struct message;
struct runtime;
struct worker;

/* Reorders the mailbox if the client's call m, which was its first message, has waited long. The caller owns a. */
void turns_arrange(struct worker *w, struct actor *a, const struct message *m);

/* Notes that the application has subjects. Until then, the anonymous clients may fill a mailbox. Any thread. */
void turns_note_subject(struct runtime *rt);

/* Members of struct client_hooks. */
bool turns_may_queue(const struct actor *a, const struct message *m);
uint64_t turns_tenant(const struct actor *a, const struct message *m);

#endif
