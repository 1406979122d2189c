/* Checks, reads and writes structs by their field tables (mesh/fields.h), whose rows describe a struct's members.
 *
 * All functions recurse over tables, which nest at most MESH_FIELDS_MAX_DEPTH deep, and never over a term. */
#ifndef BASE_TERM_FIELDS_FIELDS_H
#define BASE_TERM_FIELDS_FIELDS_H

#include <mesh/fields.h>

#include "base/term/fields/pieces.h"

struct arena;
struct fields_plan;

/* Says why and where reading or writing a value failed. The path is built from the inside out as the error returns. */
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

/* Whether this row of a field table describes a struct member that is encoded as a key and value of the map. */
static inline bool fields_is_member(const mesh_field *row)
{
    return row->kind != MESH_FIELD_END_ && (row->kind <= MESH_FIELD_STRUCT_ || row->kind >= MESH_FIELD_TEXT_);
}

/* Whether the row describes a MESH_LIST. It also works on a whole table, since a list's table begins with that row. */
static inline bool fields_is_list(const mesh_field *row)
{
    return row->count_kind == MESH_FIELD_LIST_;
}

/* Whether a table is *bare*: that of a MESH_LIST, or of an inner array. Its term is the list of its only row. */
static inline bool fields_is_bare(const mesh_field *fields)
{
    return fields_is_list(fields) || fields->count_kind == MESH_FIELD_INNER_;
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
    const void *header; /* points to the struct fields_header (memory.c) that records the capacity of `items` */
    size_t pushes;      /* equals that header's count of pushes, unless another copy of the list has pushed since */
};

/* Returns the address of the member that a row describes, or of its first element, and sets *count to the number of
 * elements. The count is not checked, and may exceed the array's capacity. */
char *fields_values(const mesh_field *row, const void *object, uint64_t *count);

/* Returns the type name (tag) of a table that MESH_FIELDS or MESH_LIST has defined, or NULL for another table. */
const char *fields_tag(const mesh_field *fields);

/* Flags for the kinds of pointers that a value contains, including those in nested structs. */
enum {
    FIELDS_COPIED = 1,  /* pointers to data that the library copies, and the program never frees (memory.h) */
    FIELDS_IN_LIST = 2, /* a list's pointer to its elements, which stay writable even in a const struct */
    FIELDS_OWNED = 4,   /* pointers to memory that the struct owns and frees */
    FIELDS_OPAQUE = 8,  /* an unsaved member whose type the table does not describe */
    FIELDS_CACHED = 16, /* pointers like those of FIELDS_COPIED, in an unsaved member */
    FIELDS_KEPT = FIELDS_COPIED | FIELDS_CACHED /* the kinds of pointers for which a state needs a block (kept.h) */
};
unsigned fields_pointers(const mesh_field *fields);
unsigned fields_row_pointers(const mesh_field *row);

/* Whether a table saves any member. */
bool fields_save_something(const mesh_field *fields);

/* Returns a row for one value of an unsaved member, or for one element if it is an array. Its kind is MESH_FIELD_END_
 * if the type is unknown. */
mesh_field fields_unsaved_value(const mesh_field *row);

/* Returns the size of the struct that a table describes, or 0 if no row names a member. */
size_t fields_size(const mesh_field *fields);

/* Checks that a table and its nested tables are safe to use on a struct of this size, or returns MESH_EINVAL. With
 * `thorough` it also rejects repeated names, in quadratic time. The functions below require a checked table. */
int fields_check(const mesh_field *fields, size_t size, bool thorough, struct fields_fault *fault);

/* Checks the type of a method's parameter or result, or returns MESH_EINVAL. Such a value must own no memory. */
int fields_check_value(const mesh_field *row, struct fields_fault *fault);

/* Checks the type, table and struct of an argument from mesh_struct. Returns MESH_EINVAL if one is invalid. */
int fields_check_argument(const mesh_arg *value, bool writable, struct fields_fault *fault);

/* Whether a row matches this map key. The row may be a member, an old name, a dropped field or a conversion. */
bool fields_is_named(const mesh_field *row, mesh_bytes name);

/* Reads a name, which is an atom or a binary. Otherwise returns false, and leaves the reader where it was. */
bool fields_read_name(mesh_reader *r, mesh_bytes *name);

/* If set, is called with the key of each unknown field that a read preserves. Set only in a child of `mesh check`. */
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

/* Appends a struct to `out` as a map. If the table has no MESH_REST, `rest` may be a map of extra pairs to include.
 * Extra pairs and mesh_term members are copied unchecked, so `out` then no longer counts as validated (out->sound). */
int fields_write(const mesh_field *fields, const void *object, mesh_term rest, mesh_buf *out,
                 struct fields_fault *fault);

/* Handles the error of a member that follows `pairs` complete pairs in the map at offset `header`. While the host
 * salvages a state, this removes what was written of the member and returns MESH_OK. Else it returns the error. */
__attribute__((cold)) int fields_omit(mesh_buf *out, size_t header, uint32_t pairs, int error);

/* Ends each char[N] that lacks a NUL, and lowers each count that exceeds its array, at any depth. */
void fields_trim(const mesh_field *fields, void *object);

/* Appends the value at `at` as a term, in the way that its row describes. */
int fields_write_value(const mesh_field *row, const void *at, mesh_buf *out, struct fields_fault *fault);

/* Whether the term of `len` bytes that fields_write_value has written for this row needs no validation. */
bool fields_is_sound(const mesh_field *row, size_t len);

/* Where a term that is read into a struct comes from, which decides how strictly it is read. For example, a number in a
 * message may be rounded to fit its member, but one in saved data is refused. */
enum fields_source {
    FIELDS_MESSAGE,  /* a term matched by ~m in a pattern; treated as saved data if it lies in a durable table */
    FIELDS_SAVED,    /* a saved state, which the module's `restore` callback will get next */
    FIELDS_FINAL,    /* a saved state that no `restore` callback will adjust, so it may be saved again as read */
    FIELDS_WRITTEN,  /* a struct that was just written, and is read back to test a MESH_CONVERT */
    FIELDS_ARGUMENT, /* a typed method's argument; this source and those below follow the rules of the C++ API */
    FIELDS_PAYLOAD,  /* like FIELDS_ARGUMENT, but sent by a live client: [] is not accepted as a struct */
    FIELDS_REPLY     /* a typed method's reply; unknown fields beside a known one are skipped, and so is nil */
};

/* The settings and the memory that are shared while one term is read into a struct. */
struct fields_input {
    enum fields_source source;
    struct arena **memory; /* the arena into which strings, terms and lists are copied */
    size_t allocated;      /* bytes copied so far; at most MESH_BUF_MAX_BYTES */
    bool quotes_copies;    /* an error text may show the values of a keyword list, which are read from a copy */
};

/* Reads the next term into the value at `at`, whose type `row` describes. The value must already have its defaults.
 * After an error it is still valid, but partly overwritten. */
int fields_read_value(const mesh_field *row, void *at, mesh_reader *r, struct fields_input *in,
                      struct fields_fault *fault);

/* Reads a saved state into a struct. is_final means that the module's `restore` callback will not run afterwards.
 * Unless the table has a MESH_REST, unknown fields go to *rest, which must start empty. The caller releases it. */
int fields_read_state(const mesh_field *fields, void *object, mesh_term term, bool is_final, mesh_term *rest,
                      struct fields_fault *fault);

/* Callbacks through which this code asks the runtime about the running process, since mesh_match gets only bytes. */
struct fields_host {
    bool (*is_in_row)(const void *at); /* whether an address is in a durable table's row; may be NULL */
    bool (*warn)(const char *problem);
    struct arena **(*memory)(const void *owner); /* the arena for the struct `owner`; NULL if it owns its values */
    /* Returns who else, besides the struct `owner`, frees that struct's values (pieces.h). May be NULL. */
    struct pieces_place (*place)(const void *owner);
    /* Whether the memory at an address ends with the running handler. May be NULL. */
    bool (*is_temporary)(const void *address);
    /* Whether the state that is being written would be lost unless the write succeeds. May be NULL. */
    bool (*salvages)(void);
    bool (*may_quote)(const void *at); /* whether an error text may show the value at an address; may be NULL */
};
void fields_set_host(const struct fields_host *host);
bool fields_warn(const char *problem);                /* calls the runtime's `warn`; false if none is registered */
struct arena **fields_host_memory(const void *owner); /* calls the runtime's `memory`; NULL if none is registered */
struct pieces_place fields_host_place(const void *owner);
bool fields_host_is_temporary(const void *address);
bool fields_host_salvages(void);

/* A copy of a struct, into which a term has been read. */
struct fields_staged {
    void *copy; /* the copy; NULL after fields_settle, and after an error */
    struct arena *memory;
    const struct fields_plan *plan;
    bool is_allocated;
};

/* Memory for the copy of a small struct. */
union fields_space {
    max_align_t align;
    uint8_t bytes[256];
};

/* These read a term into a validated mesh_struct argument, all or nothing. fields_stage reads into a copy of the
 * struct, which may lie in `space` unless that is NULL. fields_settle frees the copy, after moving it into the struct
 * if `commit`. */
int fields_stage(const mesh_arg *value, mesh_term term, enum fields_source source, union fields_space *space,
                 struct fields_staged *staged, struct fields_fault *fault);
void fields_settle(const mesh_arg *value, struct fields_staged *staged, bool commit);

#endif
