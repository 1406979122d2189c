/* A process's handling of the calls and signals of live clients. The functions are those of
 * actor/runtime/client_hooks.h. */
#ifndef ACTOR_LIVE_SERVE_H
#define ACTOR_LIVE_SERVE_H

#include "actor/runtime/client_hooks.h"
#include "actor/runtime/process/fate.h"

bool serve_admit(struct coroutine *c, struct actor *a, struct message *m);
int serve_run(struct coroutine *c, struct actor *a, struct message *m, mesh_term term);
void serve_on_reply(struct runtime *rt, struct worker *w, struct message *m);
enum fate serve_handle(struct coroutine *c, struct actor *a, struct message *m);
bool serve_on_down(struct coroutine *c, struct actor *a, const struct message *m);
void serve_reset(struct coroutine *c);
void serve_on_undo(struct coroutine *c, bool restores);
bool serve_handles_leave(struct actor *a);
bool serve_is_refusal(mesh_term reply);

#endif
