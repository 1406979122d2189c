/* A module with a field table for the tests of hazards, and a node whose log they can assert.
 *
 * A call is {ending, script}. It runs the script (support/scripted.h), and then ends in one of these ways:
 *
 *     :reply       with the count                  :refuse          replies {:error, :no}
 *     :roll_back   with 409 and :no                :roll_back_late  the same between a reply and a call
 *     :ignore      replies even after an error     :no_return       calls mesh_crash, and replies
 *     :scratch     counts in the unsaved member    :subscribe       to a topic
 *     :link        to the Other "other"            :quit            stops with the reason :done
 *     :remind_in   passes a delay as a time        :defer           does not reply
 *
 * A cast or an info is a script, or {:roll_back, script}. */
#ifndef TESTS_KIT_HAZARDS_TILL_H
#define TESTS_KIT_HAZARDS_TILL_H

#include "support/check.h"
#include "support/logged.h"
#include "support/scripted.h"

extern mesh_node *till_node;

/* The scripts that init, till_restore and terminate run. Each may be NULL. A module uses till_restore only if the test
 * sets it as its `restore`. */
extern struct till_scripts {
    const char *init, *restore, *terminate;
} till_scripts;

int till_restore(mesh_process *self, void *state, mesh_term snapshot);

mesh_module till_module(bool durable);

/* Begins a test with one node, which serves the module, and a non-durable copy named Other. till_end also asserts that
 * no hazard is left in the log. */
void till_begin(mesh_module module);
void till_begin_with(mesh_module module, mesh_node_options options);
void till_end(void);

/* Calls the Till "a". */
const char *till_call(const char *message);
void till_passivate(void);

#endif
