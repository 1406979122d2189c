/* Gives turns to the clients of a process that has fallen behind. */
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
