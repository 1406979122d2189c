/* Field tables (mesh/fields.h), whose rows describe a struct's members: code for the reader, writer and modules.
 *
 * All functions recurse over tables, which nest at most MESH_FIELDS_MAX_DEPTH deep, and never over a term. */
#ifndef BASE_TERM_FIELDS_FIELDS_H
#define BASE_TERM_FIELDS_FIELDS_H

#include <mesh/fields.h>

struct arena;

/* Why and where a value has failed. Each nested table prepends its step to the path as the error is returned. */
struct fields_fault {
    char path[256]; /* such as "sensors[2].value"; empty at the top */
    char text[200];
};

/* Sets the fault's text, empties its path, and returns error. */
__attribute__((format(printf, 3, 4))) int fields_fail(struct fields_fault *fault, int error, const char *format, ...);

/* Prepend a member's name, or an array index, to the fault's path. Both return error. */
int fields_fail_in(struct fields_fault *fault, int error, const char *name);
int fields_fail_at(struct fields_fault *fault, int error, size_t index);

/* Writes the fault as a sentence to why, which may be NULL, unless error is MESH_OK. Returns error. */
int fields_explain(const struct fields_fault *fault, int error, mesh_reason *why);

/* Whether the row describes a struct member that is written as a field of the map. */
static inline bool fields_is_member(const mesh_field *row)
{
    return row->kind != MESH_FIELD_END_ && (row->kind <= MESH_FIELD_STRUCT_ || row->kind >= MESH_FIELD_TEXT_);
}

/* Whether this is the table of a MESH_LIST, or its row. */
static inline bool fields_is_list(const mesh_field *row)
{
    return row->count_kind == MESH_FIELD_LIST_;
}

/* Whether the row describes several elements: a MESH_LIST, a fixed array, or an array with a count member. */
static inline bool fields_is_array(const mesh_field *row)
{
    return row->count_size != 0 || row->capacity != 0 || fields_is_list(row);
}

/* The layout that all MESH_LIST types share. */
struct __attribute__((may_alias)) fields_list {
    void *items;
    size_t count;
    const void *header; /* records the capacity: see struct fields_header in memory.c */
};

/* Returns the first value of a row in a struct, and sets *count to their number, which may exceed the capacity. */
char *fields_values(const mesh_field *row, const void *object, uint64_t *count);

/* Returns the tag of a table from MESH_FIELDS or MESH_LIST, or else NULL. */
const char *fields_tag(const mesh_field *fields);

/* The kinds of pointers that a value may contain, at any depth. */
enum {
    FIELDS_COPIED = 1,  /* pointers to data that the library copies: see memory.h */
    FIELDS_IN_LIST = 2, /* a list, whose elements `const` does not protect */
    FIELDS_OWNED = 4,   /* pointers to memory that the struct owns and frees */
    FIELDS_UNSAVED = 8  /* a member that is not listed with its type */
};
unsigned fields_pointers(const mesh_field *fields);
unsigned fields_row_pointers(const mesh_field *row);

/* Returns the size of the struct that a table describes, or 0 if no row names a member. */
size_t fields_size(const mesh_field *fields);

/* Checks that a table and its nested tables are safe to use on a struct of this size, or returns MESH_EINVAL. With
 * `thorough` it also rejects repeated names, in quadratic time. The functions below require a checked table. */
int fields_check(const mesh_field *fields, size_t size, bool thorough, struct fields_fault *fault);

/* Like fields_check, for a method's parameter or result, which must own no memory. */
int fields_check_value(const mesh_field *row, struct fields_fault *fault);

/* Checks the type, table and struct of an argument from mesh_struct. Returns MESH_EINVAL if one is invalid. */
int fields_check_argument(const mesh_arg *value, bool writable, struct fields_fault *fault);

/* Whether a row has this name, as a member, an old name, a dropped field or a conversion. */
bool fields_is_named(const mesh_field *row, mesh_bytes name);

/* Reads an atom or a binary. False: the next term is neither, and the reader has not moved. */
bool fields_read_name(mesh_reader *r, mesh_bytes *name);

/* Receives the key of each unknown field that a read in C or C++ keeps. NULL, except in a child of `mesh check`. */
extern void (*fields_on_unknown)(mesh_reader key);

/* Load and store an integer of 1, 2, 4 or 8 bytes. fields_load sign-extends a signed one to 64 bits. */
uint64_t fields_load(const void *at, size_t size, bool is_signed);
void fields_store(void *at, size_t size, uint64_t value);

/* Returns the value of an array's count member. A negative count becomes a huge number. */
uint64_t fields_count(const mesh_field *row, const void *object);

/* Zeroes the members that the table lists. If release is true, first frees the strings and terms that they own. */
void fields_clear(const mesh_field *fields, void *object, bool release);

/* Gives a cleared struct its defaults. May return MESH_ENOMEM, which leaves the struct valid. */
int fields_set_defaults(const mesh_field *fields, void *object);
int fields_set_value_default(const mesh_field *row, void *at); /* likewise, for one value */

/* Appends a struct as a map. rest is empty, or a map with further pairs for a table without MESH_REST. Such pairs, and
 * members that are terms, are not validated, so writing one clears out->sound. */
int fields_write(const mesh_field *fields, const void *object, mesh_term rest, mesh_buf *out,
                 struct fields_fault *fault);

/* Appends one value of a row. */
int fields_write_value(const mesh_field *row, const void *at, mesh_buf *out, struct fields_fault *fault);

/* Where a term comes from. A number is rounded to fit its member, unless the term is saved. */
enum fields_source {
    FIELDS_MESSAGE,  /* a ~m argument of a pattern; counts as saved if it is a durable table's row */
    FIELDS_SAVED,    /* a saved state that is then passed to the module's restore */
    FIELDS_FINAL,    /* a saved state that no restore follows, so it may be saved again unchanged */
    FIELDS_WRITTEN,  /* a struct that was just written, to test a conversion */
    FIELDS_ARGUMENT, /* a typed method's argument. It and the sources below follow the rules of C++ */
    FIELDS_PAYLOAD,  /* a typed method's argument from a live client, where [] is not a struct */
    FIELDS_REPLY     /* a typed method's reply; unknown fields are skipped */
};

/* The context of a read. */
struct fields_input {
    enum fields_source source;
    struct arena **memory; /* for strings, terms and lists that are copied */
    size_t allocated;      /* bytes copied so far; at most MESH_BUF_MAX_BYTES */
};

/* Reads one value of a row into `at`, which has its defaults. After an error the value is valid, but partly read. */
int fields_read_value(const mesh_field *row, void *at, mesh_reader *r, struct fields_input *in,
                      struct fields_fault *fault);

/* Reads a saved state into a struct. is_final: no restore follows. rest: an empty term that receives the unknown
 * fields, if the table has no MESH_REST; the caller releases it. */
int fields_read_state(const mesh_field *fields, void *object, mesh_term term, bool is_final, mesh_term *rest,
                      struct fields_fault *fault);

/* Callbacks into the runtime. A pattern gets only bytes, so it asks them about the process that is reading. */
struct fields_host {
    bool (*is_in_row)(const void *at); /* `at` is in a durable table's row; may be NULL */
    bool (*warn)(const char *problem);
    struct arena **(*memory)(const void *owner); /* see scratch_memory_for */
};
void fields_set_host(const struct fields_host *host);
bool fields_warn(const char *problem);                /* returns false if no host is set */
struct arena **fields_host_memory(const void *owner); /* returns NULL if no host is set */

/* An all-or-nothing read into a checked mesh_struct argument. fields_stage reads into an allocated copy of the struct,
 * and sets *copy only on success. fields_settle then replaces the struct with the copy, or discards it. */
int fields_stage(const mesh_arg *value, mesh_term term, void **copy, struct fields_fault *fault);
void fields_settle(const mesh_arg *value, void *copy, bool commit);

#endif
