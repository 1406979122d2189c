/* What the tests of the kit share: a module whose processes write down what happens to them.
 *
 * A process of the module Diary writes each message that it gets to the diary, as "ID@MS TERM", and then does what the
 * message says. The diary is one text for all processes and nodes. */
#ifndef TESTS_UNIT_KIT_DIARY_H
#define TESTS_UNIT_KIT_DIARY_H

#include "unit/check.h"

#include <mesh_test.h>

/* A node with the module, and the capability "diary" if it is no member of a cluster. options may be NULL. */
mesh_node *diary_node(const mesh_node_options *options);
void diary_register(mesh_node *node);

/* Sends the text of a term. What a process does with it:
 *     {:after, ms, term}       sends itself term after so long
 *     {:tell, id, term}        casts to another process
 *     {:ask, id, term}         calls it, and writes down the outcome, as its own answer
 *     {:ask, id, term, ms}     the same, and waits so long at most
 *     {:await, id, term}       … without a timeout
 *     {:watch, id}             monitors it
 *     :silence                 never answers
 *     :crash, :stop, :block    … in a function of mesh_blocking
 * Anything else is answered with itself. */
void tell(mesh_node *node, const char *id, const char *term);
/* The answer as text, or the name of the error. */
const char *ask(mesh_node *node, const char *id, const char *term, uint32_t timeout_ms);
/* The process that answered last. */
const mesh_pid *answered_by(void);
/* Sends the text of a term to a pid. */
void write_to(mesh_node *node, const mesh_pid *pid, const char *term);

/* What was written since the last look, one entry after the other. */
void expect_diary(const char *text);
/* The same without a comparison; valid until the next entry. */
const char *read_diary(void);

#endif
