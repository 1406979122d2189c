/* A process's handling of the calls and signals of live clients (actor/runtime/client_hooks.h). */
#ifndef ACTOR_LIVE_SERVE_H
#define ACTOR_LIVE_SERVE_H

#include <stdbool.h>
#include <stdint.h>

#include "actor/runtime/client_hooks.h"
#include "actor/runtime/process/fate.h"

struct class;

/* Installs those client hooks that serve.c implements by itself. */
void serve_install_hooks(struct runtime *rt);

/* Implements client_hooks.handle for any process other than an endpoint. */
enum fate serve_handle(struct coroutine *c, struct actor *a, struct message *m);

/* Reports a hazard if a valid payload is not an object, on a node that checks for this. `class` may be NULL, and `kind`
 * is "event" or "reply". Thread-safe. */
void serve_check_payload(struct runtime *rt, const struct class *class, const char *kind, mesh_bytes name,
                         mesh_term payload);

#endif
