/* Field tables (mesh/fields.h): the parts that the reader, the writer, patterns and modules share.
 *
 * All functions recurse over tables, which nest at most MESH_FIELDS_MAX_DEPTH deep, and never over a term. */
#ifndef BASE_TERM_FIELDS_FIELDS_H
#define BASE_TERM_FIELDS_FIELDS_H

#include <mesh/fields.h>

struct arena;

/* The reason of a failure. The path is built from the inside out, as the failure returns through the tables. */
struct fields_fault {
    char path[256]; /* such as "sensors[2].value"; empty at the top */
    char text[200];
};

/* Sets the fault's text, empties its path, and returns error. */
__attribute__((format(printf, 3, 4))) int fields_fail(struct fields_fault *fault, int error, const char *format, ...);

/* Each prepends a step to the fault's path, and returns error. */
int fields_fail_in(struct fields_fault *fault, int error, const char *name);
int fields_fail_at(struct fields_fault *fault, int error, size_t index);

/* Writes the fault as a sentence to why, which may be NULL, unless error is MESH_OK. Returns error. */
int fields_explain(const struct fields_fault *fault, int error, mesh_reason *why);

/* Whether the row describes a member that has a field in the map. */
static inline bool fields_is_member(const mesh_field *row)
{
    return row->kind != MESH_FIELD_END_ && (row->kind <= MESH_FIELD_STRUCT_ || row->kind >= MESH_FIELD_TEXT_);
}

/* Whether this is the table of a MESH_LIST, or its row. */
static inline bool fields_is_list(const mesh_field *row)
{
    return row->count_kind == MESH_FIELD_LIST_;
}

/* Whether the row has elements: those of a list, of a fixed array, or of one with a count. */
static inline bool fields_is_array(const mesh_field *row)
{
    return row->count_size != 0 || row->capacity != 0 || fields_is_list(row);
}

/* The struct of every MESH_LIST. */
struct __attribute__((may_alias)) fields_list {
    void *items;
    size_t count;
    const void *header; /* memory.c */
};

/* Returns the first value of a row in a struct, and sets *count to their number, which may exceed the capacity. */
char *fields_values(const mesh_field *row, const void *object, uint64_t *count);

/* Returns the tag of a table from MESH_FIELDS or MESH_LIST, or else NULL. */
const char *fields_tag(const mesh_field *fields);

/* The kinds of pointers that a value may contain, at any depth. */
enum {
    FIELDS_COPIED = 1,  /* the library copies what they point to: memory.h */
    FIELDS_IN_LIST = 2, /* a list, whose elements `const` does not protect */
    FIELDS_OWNED = 4,   /* the struct frees them */
    FIELDS_UNSAVED = 8  /* a member that is not listed with its type */
};
unsigned fields_pointers(const mesh_field *fields);
unsigned fields_row_pointers(const mesh_field *row);

/* Returns the size of the struct that a table describes, or 0 if no row names a member. */
size_t fields_size(const mesh_field *fields);

/* Checks that a table and its nested tables are safe to use on a struct of this size. thorough: also that no name is
 * repeated, which takes quadratic time. MESH_EINVAL. The functions below require a checked table. */
int fields_check(const mesh_field *fields, size_t size, bool thorough, struct fields_fault *fault);

/* Like fields_check, for a parameter or a result. Like the element of a list, it must own no memory. */
int fields_check_value(const mesh_field *row, struct fields_fault *fault);

/* Checks the type, table and struct of an argument from mesh_struct. MESH_EINVAL. */
int fields_check_argument(const mesh_arg *value, bool writable, struct fields_fault *fault);

/* Whether a row has this name, as a member, an old name, a dropped field or a conversion. */
bool fields_is_named(const mesh_field *row, mesh_bytes name);

/* Reads an atom or a binary. False: the next term is neither, and the reader has not moved. */
bool fields_read_name(mesh_reader *r, mesh_bytes *name);

/* Receives the key of each unknown field that a read in C or C++ keeps. NULL, except in a child of `mesh check`. */
extern void (*fields_on_unknown)(mesh_reader key);

/* Integers of 1, 2, 4 or 8 bytes. A signed one is extended to 64 bits. */
uint64_t fields_load(const void *at, size_t size, bool is_signed);
void fields_store(void *at, size_t size, uint64_t value);

/* Returns the count of an array that has one. A negative one is returned as a huge one. */
uint64_t fields_count(const mesh_field *row, const void *object);

/* Zeroes the listed members. release: first frees the strings and terms that they own. */
void fields_clear(const mesh_field *fields, void *object, bool release);

/* Gives a cleared struct its defaults. MESH_ENOMEM; the struct is valid then too. */
int fields_set_defaults(const mesh_field *fields, void *object);
int fields_set_value_default(const mesh_field *row, void *at); /* the same for one value of a row */

/* Appends the map of a struct. rest: further pairs, as a map or empty, for a table without MESH_REST. The map is
 * a valid term, unless it includes such pairs or a member that is a term. In that case out->sound is cleared. */
int fields_write(const mesh_field *fields, const void *object, mesh_term rest, mesh_buf *out,
                 struct fields_fault *fault);

/* Appends one value of a row. */
int fields_write_value(const mesh_field *row, const void *at, mesh_buf *out, struct fields_fault *fault);

/* Where a term comes from. A number is rounded to fit its member, unless the term is saved. */
enum fields_source {
    FIELDS_MESSAGE,  /* for ~m; it is saved if it is a row */
    FIELDS_SAVED,    /* a state that goes to the module's restore */
    FIELDS_FINAL,    /* a state that may be saved again just as it was read */
    FIELDS_WRITTEN,  /* by the test of a conversion */
    FIELDS_ARGUMENT, /* of a typed method. From here on, the rules and the texts follow C++ */
    FIELDS_PAYLOAD,  /* the same from a live client, whose [] is no struct */
    FIELDS_REPLY     /* of a typed method; unknown fields are skipped */
};

/* The context of a read. */
struct fields_input {
    enum fields_source source;
    struct arena **memory; /* for strings, terms and lists that are copied */
    size_t allocated;      /* bytes so far, which are bounded */
};

/* Reads one value of a row, which has its defaults. After an error the value is valid, but partly read. */
int fields_read_value(const mesh_field *row, void *at, mesh_reader *r, struct fields_input *in,
                      struct fields_fault *fault);

/* The same for a saved state. is_final: no restore follows. rest: an empty term that receives the unknown fields, if
 * the table has no MESH_REST. The caller releases it. */
int fields_read_state(const mesh_field *fields, void *object, mesh_term term, bool is_final, mesh_term *rest,
                      struct fields_fault *fault);

/* A pattern gets only bytes, so the runtime tells it about the process that runs on the reading thread. */
struct fields_host {
    bool (*is_in_row)(const void *at); /* may be NULL; asked only before a number is rounded or a member is converted */
    bool (*warn)(const char *problem);
    struct arena **(*memory)(const void *owner); /* see scratch_memory_for */
};
void fields_set_host(const struct fields_host *host);
bool fields_warn(const char *problem);                /* false without a host */
struct arena **fields_host_memory(const void *owner); /* NULL without one */

/* An atomic read of a checked argument. fields_stage reads into an allocated copy of the struct, and sets *copy only on
 * success. fields_settle then replaces the struct with the copy, or discards the copy. */
int fields_stage(const mesh_arg *value, mesh_term term, void **copy, struct fields_fault *fault);
void fields_settle(const mesh_arg *value, void *copy, bool commit);

#endif
