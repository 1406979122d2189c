/* The state of a comparison between saved types and a new build's types. Private to this folder. */
#ifndef BASE_SCHEMA_COMPARE_H
#define BASE_SCHEMA_COMPARE_H

#include "base/schema/part.h"
#include "base/util/hash_table.h"
#include "base/util/reason.h"

#define COMPARE_TRY "try it on saved data with `mesh check --store`"
#define COMPARE_OLDER_REFUSES "the older build may refuse what this one saves"
#define COMPARE_WRONG_ROWS "lookups miss the saved rows, and ranges select the wrong ones"

/* Flags for compare_pair.mode, which say where a pair of types occurs. The pairs of its elements inherit them. */
enum { COMPARE_IN_KEY = 1, COMPARE_CONVERTED = 2 /* the module's code converts the saved term */ };

/* The type that wrote saved data (saved), and the type that reads that data in the new build (next). */
struct compare_pair {
    const struct catalog_type *saved, *next;
    const struct catalog_part *place; /* the nearest enclosing saved field, alternative or position; NULL at the root */
    unsigned mode;
    bool is_map_key;
    const struct compare_pair *parent;
    struct compare_pair *queued;
    char step[96]; /* the part of the path that leads from the parent to this pair, such as ".price" */
};

struct comparison {
    schema_report_fn *report;
    void *context;
    bool advises;   /* only SCHEMA_ADVICE is reported, and no other verdict */
    bool is_strict; /* a harmful difference keeps its verdict even if the module converts the value */
    enum schema_verdict worst;
    bool loses_facts;   /* the new types cannot express all that the saved types did; for schema_subsumes */
    bool adds_field;    /* the new types write a field that the saved ones did not */
    bool is_unrecorded; /* adds_field holds for every saved version of the current part */
    bool is_rename;     /* the difference that the next compare_report reports may be a rename */
    struct hash_table reported, visited;
    struct schema_part saved, next;
    struct compare_pair *at, *last;
    size_t steps;
    mesh_reason remedy; /* the suggested fix, which the next compare_report includes */
    mesh_reason unread; /* field names for a suggested MESH_DROPPED_FIELDS line, each preceded by a comma */
};

/* Compares the types of the parts c->saved and c->next, which schema_part_open has opened, and reports differences. */
void compare_walk(struct comparison *c);

/* Queues a pair of element types of the current pair for comparison. The format gives the next step of their path. */
__attribute__((format(printf, 4, 5))) struct compare_pair *compare_queue(struct comparison *c,
                                                                         const struct catalog_part *saved,
                                                                         const struct catalog_type *next,
                                                                         const char *format, ...);

/* Reports a difference in the current pair, or in its field named `label` unless that is NULL. Clears c->remedy. */
__attribute__((format(printf, 4, 5))) void compare_report(struct comparison *c, enum schema_verdict verdict,
                                                          const char *label, const char *format, ...);

/* Sets the suggested fix (c->remedy) to the text `otherwise`, followed by how to convert the pair's saved values. */
void compare_suggest_conversion(struct comparison *c, const char *otherwise);

void compare_free_node(struct hash_node *node);

/* Charges `steps` units of work to the comparison. Returns false once it has exceeded its limit. */
bool compare_spend(struct comparison *c, size_t steps);

/* compare_members compares the current pair of structs or enums, and compare_alternatives a pair of variants. */
void compare_members(struct comparison *c);
void compare_alternatives(struct comparison *c);

/* The start of a field table's row in a suggested fix: "(MACRO, " if the module uses MESH_FIELDS, or else "MACRO(". */
#define COMPARE_ROW(c, macro) ((c)->next.flags & SCHEMA_SHORT_ROWS ? "(" macro ", " : macro "(")

#endif
