/* The types and helpers that the rules of the findings share. */
#ifndef GATEWAY_ROUTES_FINDINGS_RULES_H
#define GATEWAY_ROUTES_FINDINGS_RULES_H

#include <inttypes.h>

#include "base/term/items.h"
#include "base/util/bytes.h"
#include "gateway/routes/findings/findings.h"

enum finding_kind {
#include "gateway/routes/findings/kinds.def"
    FINDING_KINDS
};

enum {
    RULES_EVENT_MS = 900000, /* how long a serious event remains a finding */
    RULES_CLOCK_MS = 15000,  /* a smaller difference between clocks may be the delay of a reply */
};

/* The subject of a finding. The texts may contain any bytes. */
struct culprit {
    const char *node;                  /* the node that has reported the finding, or NULL */
    mesh_bytes name;                   /* the culprit's name, if it is neither that node nor a process or module */
    mesh_bytes capability, module, id; /* a process, or without id.data a module */
    bool is_truncated;                 /* `id` has only the beginning of the id */
    /* Identifies equal findings; set by findings_cause. If it is 0, the cause consists of the finding's text and of the
     * culprit, unless that is a node. */
    uint64_t cause;
};

struct findings;

/* Adds a finding, whose text is a sentence about the culprit. If there is one with its kind and cause, only the
 * reporting node is added to that one. */
void findings_add(struct findings *f, enum finding_kind kind, struct culprit culprit, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* FINDINGS_CAUSE(c, texts...) returns the culprit c, with a cause that consists of one or more mesh_bytes. */
#define FINDINGS_CAUSE(c, ...)                                                                                         \
    findings_cause(c, (const mesh_bytes[]){__VA_ARGS__}, sizeof((const mesh_bytes[]){__VA_ARGS__}) / sizeof(mesh_bytes))
struct culprit findings_cause(struct culprit c, const mesh_bytes *texts, size_t count);

/* Whether there is a finding of this kind whose cause is a name alone. */
bool findings_have(const struct findings *f, enum finding_kind kind, mesh_bytes name);

/* Returns the kind that is named like a state of /health, or FINDING_NOT_READY. */
enum finding_kind findings_kind_of_state(mesh_bytes state);

/* Arguments for a format: FINDINGS_TEXT for "%.*s", and the `text` of the others for "%s". */
#define FINDINGS_TEXT(bytes)                                                                                           \
    (int)((bytes).len < 300 ? (bytes).len : 300), (bytes).len > 0 ? (const char *)(bytes).data : ""
struct finding_figure {
    char text[64];
};
struct finding_figure findings_time(uint64_t ms);
struct finding_figure findings_size(uint64_t bytes);
struct finding_figure findings_count(uint64_t count, const char *noun); /* "1 call", "2 calls" */

/* FINDINGS_LOGGED(vitals, messages...).text is a sentence, after a space, that quotes the latest of these log messages
 * of a node. It is empty if the node has none, or does not report them. */
struct finding_quote {
    char text[720];
};
#define FINDINGS_LOGGED(vitals, ...) findings_logged(vitals, (const char *const[]){__VA_ARGS__, NULL})
struct finding_quote findings_logged(mesh_term vitals, const char *const *messages);

/* Returns a cursor over the list under an atom key of a map. It has no elements if there is no such list. */
struct item_cursor findings_list(mesh_term map, const char *key);

/* The rules about the i-th node, which has answered, and those that compare all nodes. */
void rules_of_node(struct findings *f, const struct survey *s, size_t i);
void rules_of_processes(struct findings *f, const struct survey *s, size_t i);
void rules_of_reports(struct findings *f, const struct survey *s, size_t i);
void rules_of_cluster(struct findings *f, const struct survey *s);
void rules_of_load(struct findings *f, const struct survey *s);

#endif
