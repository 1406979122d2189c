/* The Diary, a form of the scripted module for the tests of the test kit.
 *
 * A Diary process appends each message that it receives to the diary, as "ID@MS TERM", and then executes it as a
 * command. All processes and nodes share one diary. */
#ifndef TESTS_UNIT_KIT_DIARY_H
#define TESTS_UNIT_KIT_DIARY_H

#include "support/check.h"

#include <mesh_test.h>

/* Starts a node with the Diary module and, unless it is in a cluster, the capability "diary". options may be NULL. */
mesh_node *diary_node(const mesh_node_options *options);
void diary_register(mesh_node *node);

/* Casts a term, given as text. The commands are the actions of support/scripted.h, and:
 *     {:tell, id, term}        casts to another process
 *     {:ask, id, term}         calls another process, logs the outcome, and replies with it
 *     {:ask, id, term, ms}     the same with a timeout
 *     {:await, id, term}       the same without any timeout
 *     {:watch, id}             monitors another process
 *     :silence                 never replies
 *     :block                   runs mesh_blocking
 * Any other term is echoed. */
void tell(mesh_node *node, const char *id, const char *term);
/* Calls a process. Returns the reply as text, or the name of the error. */
const char *ask(mesh_node *node, const char *id, const char *term, uint32_t timeout_ms);
/* Returns the pid of the process that replied last. */
const mesh_pid *answered_by(void);
/* Sends the text of a term to a pid. */
void write_to(mesh_node *node, const mesh_pid *pid, const char *term);

/* Asserts that the entries written since the last read equal text. */
void expect_diary(const char *text);
/* Returns the entries written since the last read; valid until the next entry. */
const char *read_diary(void);

/* A teardown that ends the test kit, which stops the nodes, and then empties the diary. */
int diary_end(void **state);

#endif
