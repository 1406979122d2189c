/* The types of a module's saved data, and what a change of them does to that data (docs/reference/schemas.md).
 *
 * A schema is a list term of *parts*: the state, the arguments of each method, and each table. A part is a term that
 * refers to nothing else, and equal types give equal bytes. All functions are pure, accept any bytes as a part, use
 * little stack, and may run on any thread. Only schema_of_module runs a module's code, to learn its tables' names. */
#ifndef BASE_SCHEMA_SCHEMA_H
#define BASE_SCHEMA_SCHEMA_H

#include <mesh/describe.h>
#include <mesh/module.h>

enum {
    SCHEMA_MAX_PART_BYTES = 256 << 10,
    SCHEMA_TEXT_BYTES = 2048, /* a buffer of this size holds any result of schema_format */
};

/* The kind of data whose types one part of a schema describes. Stores hold these numbers, so they never change. */
enum schema_kind { SCHEMA_STATE, SCHEMA_METHOD, SCHEMA_TABLE };

/* Identifies a part of a schema. Two parts with the same kind and name describe the same data. */
struct schema_id {
    enum schema_kind kind;
    mesh_bytes name; /* the name of the method or table, or empty for the state; points into the part */
    bool is_listed;  /* a later schema without this part has removed it; false for a table not in MESH_TABLES */
    bool is_dropped; /* the part only records that its table was removed on purpose, and describes no data */
};

/* What a change of types does to saved data, in order of severity. */
enum schema_verdict {
    SCHEMA_SAFE,
    SCHEMA_ADVICE,    /* the types are unchanged, but a change that looks harmless would make them misread data */
    SCHEMA_UNCHECKED, /* the module's own code reads the data, or the types are unknown */
    SCHEMA_ONE_WAY,
    SCHEMA_ORPHANS,
    SCHEMA_UNREADABLE,
    SCHEMA_MISREADS,
};

/* One difference between two schemas. Its texts are valid only during the callback. */
struct schema_difference {
    enum schema_verdict verdict;
    struct schema_id part;
    bool in_key;        /* the difference is in a table's key */
    const char *path;   /* where the difference is, such as state.items[].price, tables.orders.key or methods.add[0] */
    const char *effect; /* what would happen to the saved data */
    const char *remedy; /* what to write in the source to avoid that; may be empty */
    /* Whether the difference may be a rename: a field or a table is gone, and the new schema has one that no saved part
     * has. Only schema_compare sets it. */
    bool is_rename;
};

typedef void schema_report_fn(void *context, const struct schema_difference *difference);

/* ---- Parts. A type that is too large to describe becomes a part that compares as unchecked ---- */

/* These replace the content of out with a module's schema, or with the part of one table. A module without types has an
 * empty schema. They return MESH_ENOMEM, or the error of a C++ constructor that throws. */
int schema_of_module(const mesh_module *module, mesh_buf *out);
int schema_of_table(mesh_bytes name, const mesh_shape *key, const mesh_shape *value, bool is_listed, mesh_buf *out);

/* Replaces the content of out with a part that describes no data, and only says that a table of this name has been
 * declared. Its own name begins with a NUL, so no comparison matches it with another part. Errors: MESH_ENOMEM. */
int schema_of_table_name(mesh_bytes name, mesh_buf *out);

/* Whether a list of parts has one that describes this table, or one that schema_of_table_name has made for it. */
bool schema_knows_table(mesh_term parts, mesh_bytes name);

/* Sets *id to a part's kind and name. Returns false if the term is no part, or has a kind from a later release. */
bool schema_identify(mesh_term part, struct schema_id *id);

/* Returns a view of the first part of a schema with this kind and name, or an empty term. */
mesh_term schema_find(mesh_term schema, enum schema_kind kind, mesh_bytes name);

/* Writes the prefix of the paths in a part's reports ("state", "methods.NAME" or "tables.NAME"), and returns text. */
const char *schema_path(const struct schema_id *id, char *text, size_t size);

/* ---- Comparison: these return the worst verdict. `report`, which may be NULL, gets each unsafe difference ---- */

/* Judges how the new types `next` read data that was written with the types `saved`. An empty `next` means that the
 * part was removed. */
enum schema_verdict schema_compare_parts(mesh_term saved, mesh_term next, schema_report_fn *report, void *context);

/* Compares each part in the list `saved` with the part of the same name in the schema `next`. `saved` may hold several
 * versions of one part. Identical differences are reported once. */
enum schema_verdict schema_compare(mesh_term saved, mesh_term next, schema_report_fn *report, void *context);

/* Compares two schemas like schema_compare, but a harmful difference counts even if the module converts the value. */
enum schema_verdict schema_compare_strictly(mesh_term saved, mesh_term next, schema_report_fn *report, void *context);

/* Reports the variants of a schema whose tags depend on the order of their alternatives. */
enum schema_verdict schema_advise(mesh_term schema, schema_report_fn *report, void *context);

/* Whether the part `next` could have written all data that the part `saved` wrote, with the same meaning, apart from
 * missing fields. If so, a store that records `next` no longer needs its record of `saved`. */
bool schema_subsumes(mesh_term next, mesh_term saved);

/* Returns "safe", "advice", "unchecked", "one-way", "orphans data", "unreadable" or "misreads". */
const char *schema_verdict_name(enum schema_verdict verdict);

/* Writes the line "VERDICT: MODULE PATH: EFFECT; REMEDY", without a newline, and returns text. */
const char *schema_format(const char *module, const struct schema_difference *difference, char *text, size_t size);

#endif
