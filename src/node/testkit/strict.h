/* The verdict of a strict test on each warning and error of its nodes. */
#ifndef NODE_TESTKIT_STRICT_H
#define NODE_TESTKIT_STRICT_H

#include <stdbool.h>

#include <mesh/bytes.h>
#include <mesh/log.h>

struct simulation;

/* Implements the member check_log of the world's simulation. */
void strict_check_log(struct simulation *s, const mesh_log_event *event);

/* Whether this name in on_purpose excuses a mistake of strict.def. Any thread. */
bool strict_has_name(mesh_bytes name);

#endif
