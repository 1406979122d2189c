/* A process's handling of the calls and signals of live clients (actor/runtime/client_hooks.h). */
#ifndef ACTOR_LIVE_SERVE_H
#define ACTOR_LIVE_SERVE_H

#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/client_hooks.h"
#include "actor/runtime/process/fate.h"

struct class;

/* Sets the hooks that serve.c implements alone. */
void serve_install_hooks(struct runtime *rt);

/* client_hooks.handle for a process that is no endpoint. */
enum fate serve_handle(struct coroutine *c, struct actor *a, struct message *m);

/* Reports a valid payload that is no object, if the node checks that. class may be NULL. kind: "event" or "reply".
 * Thread-safe. */
void serve_check_payload(struct runtime *rt, const struct class *class, const char *kind, mesh_bytes name,
                         mesh_term payload);

#endif
