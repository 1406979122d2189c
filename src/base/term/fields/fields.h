/* Checks, reads and writes structs by their field tables (mesh/fields.h), whose rows describe a struct's members.
 *
 * All functions recurse over tables, which nest at most MESH_FIELDS_MAX_DEPTH deep, and never over a term. */
#ifndef BASE_TERM_FIELDS_FIELDS_H
#define BASE_TERM_FIELDS_FIELDS_H

#include <mesh/fields.h>

struct arena;

/* Says why and where reading or writing a value failed. Each nested table prepends to the path as the error returns. */
struct fields_fault {
    char path[256]; /* the place of the value, such as "sensors[2].value"; empty for the outermost value */
    char text[200];
};

/* Sets the fault's text, empties its path, and returns error. */
__attribute__((format(printf, 3, 4))) int fields_fail(struct fields_fault *fault, int error, const char *format, ...);

/* These prepend a member's name, or an array index, to the fault's path. Both return error. */
int fields_fail_in(struct fields_fault *fault, int error, const char *name);
int fields_fail_at(struct fields_fault *fault, int error, size_t index);

/* Writes the fault as a sentence to why, which may be NULL, unless error is MESH_OK. Returns error. */
int fields_explain(const struct fields_fault *fault, int error, mesh_reason *why);

/* Whether the row describes a struct member that is written as a field of the map. */
static inline bool fields_is_member(const mesh_field *row)
{
    return row->kind != MESH_FIELD_END_ && (row->kind <= MESH_FIELD_STRUCT_ || row->kind >= MESH_FIELD_TEXT_);
}

/* Whether the row describes a MESH_LIST. A list's table begins with that row, so it may be passed too. */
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
    const void *header; /* the header before the items, which has their capacity (struct fields_header in memory.c) */
};

/* Returns the address of a row's first value in a struct, and sets *count to the number of its values. The count is not
 * checked, and may exceed the array's capacity. */
char *fields_values(const mesh_field *row, const void *object, uint64_t *count);

/* Returns the type name (tag) of a table that MESH_FIELDS or MESH_LIST has defined, or NULL for another table. */
const char *fields_tag(const mesh_field *fields);

/* The kinds of pointers that a value may contain, at any depth. */
enum {
    FIELDS_COPIED = 1,  /* pointers to data that the library copies, and the program never frees (memory.h) */
    FIELDS_IN_LIST = 2, /* the pointer of a list, through which even a const struct's elements can be changed */
    FIELDS_OWNED = 4,   /* pointers to memory that the struct owns and frees */
    FIELDS_UNSAVED = 8  /* a member whose type the table does not describe, and which is not saved */
};
unsigned fields_pointers(const mesh_field *fields);
unsigned fields_row_pointers(const mesh_field *row);

/* Returns the size of the struct that a table describes, or 0 if no row names a member. */
size_t fields_size(const mesh_field *fields);

/* Checks that a table and its nested tables are safe to use on a struct of this size, or returns MESH_EINVAL. With
 * `thorough` it also rejects repeated names, in quadratic time. The functions below require a checked table. */
int fields_check(const mesh_field *fields, size_t size, bool thorough, struct fields_fault *fault);

/* Checks the type of a method's parameter or result, or returns MESH_EINVAL. Such a value must own no memory. */
int fields_check_value(const mesh_field *row, struct fields_fault *fault);

/* Checks the type, table and struct of an argument from mesh_struct. Returns MESH_EINVAL if one is invalid. */
int fields_check_argument(const mesh_arg *value, bool writable, struct fields_fault *fault);

/* Whether a row has this name, as a member, an old name, a dropped field or a conversion. */
bool fields_is_named(const mesh_field *row, mesh_bytes name);

/* Reads a name, which is an atom or a binary. Otherwise returns false, and leaves the reader where it was. */
bool fields_read_name(mesh_reader *r, mesh_bytes *name);

/* A hook that gets the key of each unknown field that a read keeps. Only a child process of `mesh check` sets it. */
extern void (*fields_on_unknown)(mesh_reader key);

/* These load and store an integer of 1, 2, 4 or 8 bytes. fields_load sign-extends a signed one to 64 bits. */
uint64_t fields_load(const void *at, size_t size, bool is_signed);
void fields_store(void *at, size_t size, uint64_t value);

/* Returns the value of an array's count member. A negative count becomes a huge number. */
uint64_t fields_count(const mesh_field *row, const void *object);

/* Zeroes the members that the table lists. If release is true, first frees the strings and terms that they own. */
void fields_clear(const mesh_field *fields, void *object, bool release);

/* Sets the members of a cleared struct to their defaults. May return MESH_ENOMEM, which leaves the struct valid. */
int fields_set_defaults(const mesh_field *fields, void *object);
int fields_set_value_default(const mesh_field *row, void *at); /* sets the defaults of one cleared value */

/* Appends a struct as a map. rest is empty, or a map with further pairs for a table without MESH_REST. Those pairs, and
 * members that are terms, are not validated, so writing one clears the buffer's mark of validity (out->sound). */
int fields_write(const mesh_field *fields, const void *object, mesh_term rest, mesh_buf *out,
                 struct fields_fault *fault);

/* Appends the value at `at` as a term, in the way that its row describes. */
int fields_write_value(const mesh_field *row, const void *at, mesh_buf *out, struct fields_fault *fault);

/* The origin of a term that is read. A number is rounded to fit its member, but saved data is refused instead. */
enum fields_source {
    FIELDS_MESSAGE,  /* a ~m argument of a pattern; it counts as saved data if it is in a durable table's row */
    FIELDS_SAVED,    /* a saved state that is then passed to the module's restore */
    FIELDS_FINAL,    /* a saved state after which restore does not run, so it may be saved again unchanged */
    FIELDS_WRITTEN,  /* a struct that was just written, and is read back to test a MESH_CONVERT */
    FIELDS_ARGUMENT, /* a typed method's argument; from here on, the sources follow the rules of the C++ API */
    FIELDS_PAYLOAD,  /* a typed method's argument from a live client, for which [] is not read as a struct */
    FIELDS_REPLY     /* a typed method's reply; unknown fields are skipped */
};

/* The context of a read. */
struct fields_input {
    enum fields_source source;
    struct arena **memory; /* the arena into which strings, terms and lists are copied */
    size_t allocated;      /* bytes copied so far; at most MESH_BUF_MAX_BYTES */
};

/* Reads one value of a row into `at`, which already has its defaults. An error leaves it valid, but partly read. */
int fields_read_value(const mesh_field *row, void *at, mesh_reader *r, struct fields_input *in,
                      struct fields_fault *fault);

/* Reads a saved state into a struct. is_final says that the module's restore will not run afterwards. If the table has
 * no MESH_REST, the empty term *rest receives the unknown fields, and the caller releases it. */
int fields_read_state(const mesh_field *fields, void *object, mesh_term term, bool is_final, mesh_term *rest,
                      struct fields_fault *fault);

/* Callbacks into the runtime. Pattern matching gets only bytes, so it learns about the running process through them. */
struct fields_host {
    bool (*is_in_row)(const void *at); /* whether an address is in a durable table's row; may be NULL */
    bool (*warn)(const char *problem);
    struct arena **(*memory)(const void *owner); /* returns the arena for owner's new values, or NULL if it owns them */
};
void fields_set_host(const struct fields_host *host);
bool fields_warn(const char *problem);                /* returns false if no host is set */
struct arena **fields_host_memory(const void *owner); /* returns NULL if no host is set */

/* These read into a checked mesh_struct argument, all or nothing. fields_stage reads into an allocated copy of the
 * struct, and sets *copy only on success. fields_settle then replaces the struct with the copy, or discards it. */
int fields_stage(const mesh_arg *value, mesh_term term, void **copy, struct fields_fault *fault);
void fields_settle(const mesh_arg *value, void *copy, bool commit);

#endif
