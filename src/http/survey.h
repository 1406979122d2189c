/* Questions to the nodes of a cluster (question.h), asked aside: the thread of the server goes on with its requests
 * while a task of the node waits for the answers and makes JSON of them.
 *
 * Whoever asks the same within a second gets the same answer, so that a cluster has no more to do when many look; and
 * when nobody asks, nothing runs.
 *
 * The answer of each node for itself, of one for all, and of the one that serves a process:
 *
 *   {"nodes": [{"node": "a@host", "at_ms": 81234, "value": ...},      at_ms: when, on a clock that only goes forward
 *              {"node": "b@host", "error": "MESH_ETIMEOUT", "message": "..."},
 *              {"node": "e@host", "beam": true}]}                     a BEAM node, which is not asked
 *   {"node": "a@host", "value": ...} */
#ifndef HTTP_SURVEY_H
#define HTTP_SURVEY_H

#include <mesh/node.h>

#include "http/question.h"

enum {
    SURVEY_KEPT_MS = 1000, /* an answer is that of everybody who asks the same for so long */
    SURVEY_MAX = 256,      /* different answers, under way or kept: one more is MESH_EBUSY */
    SURVEY_AT_ONCE = 16,   /* of these under way, likewise: each takes threads that handlers may need */
    SURVEY_ALL_MS = 2000,  /* a node has so long to answer, when all are asked … */
    SURVEY_ONE_MS = 6000,  /* … and when one is, or the question takes a walk through all processes */
};

struct survey;
struct finding;

/* One who waits for an answer; whose it is. */
struct survey_guest {
    struct survey_guest *next;
    void (*done)(struct survey_guest *guest); /* once, on any thread, maybe before survey_ask returns; finding is set */
    struct finding *finding;                  /* to be ended by finding_release */
};

/* node: asks; it outlives every question. target: the node that is asked first, in a cluster of which `node` is only a
 * hidden one; NULL: itself. */
struct survey *survey_create(mesh_node *node, const char *target);

/* When no question is under way. */
void survey_destroy(struct survey *s);

/* args: of question_read; taken. */
void survey_ask(struct survey *s, const struct question *question, mesh_buf *args, struct survey_guest *guest);

/* Lets go of answers that nobody will get any more, and has a node without a cluster keep its history. Uses the node.
 */
void survey_sweep(struct survey *s);

/* What came out: an HTTP status, and JSON that lives until finding_release. */
unsigned finding_status(const struct finding *finding);
mesh_bytes finding_json(const struct finding *finding);
void finding_release(struct finding *finding);

#endif
