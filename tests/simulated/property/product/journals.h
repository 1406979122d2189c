/* The typed form of the scripted modules (mesh/actor.h), which a seed gives to some kinds.
 *
 * Their state is a *journal*: a version, with strings, a list and an array that follow from its ancestors. Each change
 * edits the journal that it finds, and leaves the copying to the library. So a journal that differs from the history
 * has been damaged by a copy, a save, a move, a reload or a roll-back.
 *
 * A *typed op* is a message for the method `run`. All other messages reach the untyped handlers. */
#ifndef TESTS_PROPERTY_PRODUCT_JOURNALS_H
#define TESTS_PROPERTY_PRODUCT_JOURNALS_H

#include <mesh/actor.h>

#include "simulated/property/product/history.h"

enum { JOURNAL_SLOTS = 4 };

struct entry {
    uint32_t version;
    const char *text;
};
MESH_FIELDS(entry, version, text);
MESH_LIST(entries, struct entry);

struct journal {
    uint32_t version;              /* first, as in an untyped state */
    uint32_t slots[JOURNAL_SLOTS]; /* the latest versions, each at the remainder of its depth */
    struct entries page;           /* the versions since the page was last full */
    mesh_bytes previous;           /* the text of the parent */
    const char *note;              /* the name of the latest typed op that has changed it, or NULL */
    mesh_term ballast;             /* of a large state */
};
MESH_FIELDS(journal, version, slots, (struct entries, page), previous, note, ballast);

/* It takes the number and the name of an op. modules.c defines it. */
MESH_METHODS(journal, "Durable", (struct journal, run, (mesh_process *, uint32_t, const char *)));

/* Calls a function that takes a pattern last, such as mesh_castf, with the message of an op. */
#define SEND_OP(op, function, ...)                                                                                     \
    ((op)->is_typed ? function(__VA_ARGS__, mesh_message(journal_run, (op)->number, (op)->name))                       \
                    : function(__VA_ARGS__, "~u", (op)->number))

/* Draws the kinds that are typed. */
void journals_begin(void);

bool journals_is_typed(int process);

/* Makes some new ops of typed processes typed, and lets some of those refuse. */
void journals_draw_form(struct op *op);

/* Returns the op of a message that SEND_OP has made. */
struct op *journals_op_in(mesh_term message);

/* Enters a child of the journal's version. */
void journals_add(struct journal *j, const struct version *v);

/* Checks that a state or a result is that of its version. */
void journals_check(const struct journal *j);

/* Makes the call of an op, with its key if it has one, and checks its outcome. A refusal is MESH_OK. */
int journals_call(mesh_node *node, const mesh_request *to, struct op *op, mesh_result *result);

#endif
