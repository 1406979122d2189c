/* The module Tally, which receives the posts of a durable account. See tally.c. */
#ifndef CHAOS_TALLY_H
#define CHAOS_TALLY_H

#include <stdio.h>

#include <mesh.h>

#include "lifetimes.h"

enum { TALLY_ID_SIZE = LIFETIME_ID_MAX + 8, TALLY_REMINDER_MAX_MS = 150 };

extern const mesh_module tally_module;

/* Returns a request to the tally of an account, which is usually on another node. The request points into `id`. */
static inline mesh_request tally_request(mesh_bytes account, char id[TALLY_ID_SIZE])
{
    snprintf(id, TALLY_ID_SIZE, "tally/%.*s", (int)account.len, (const char *)account.data);
    return (mesh_request){.module = "Tally", .capability = "accounts", .id = mesh_str(id)};
}

#endif
