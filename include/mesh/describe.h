/* Descriptions of modules, for typed routes over HTTP, `mesh describe` and /openapi.json (docs/http.md).
 *
 * A typed actor has one already. Any other C module lists the messages that its handlers match:
 *
 *     static const mesh_method device_methods[] = {
 *         MESH_METHOD("move", place_fields, NULL), MESH_METHOD("where", NULL, place_fields), {0}};
 *
 * A description is constant data. It takes no part in dispatch, and costs a call nothing. */
#ifndef MESH_DESCRIBE_H
#define MESH_DESCRIBE_H

#include <stddef.h>
#include <stdint.h>

#include <mesh/fields.h>
#include <mesh/module.h>

#ifdef __cplusplus
extern "C" {
#endif

#define MESH_DESCRIPTION_MAX_TYPES 2048 /* maximum number of types and methods in the description of a module */

/* A row of the `methods` of a mesh_module. Create it with MESH_METHOD, and end the table with {0}. */
typedef struct mesh_method {
    const char *name;
    const struct mesh_field *argument, *result;
    const struct mesh_typed_method_ *typed;    /* private: set by MESH_METHODS */
    const struct mesh_dispatcher_ *dispatcher; /* private: set by MESH_METHODS */
} mesh_method;

/* name: the message is {:name, Argument}, or :name if `argument` is NULL. It matches "{:name, ~m}".
 * argument: the field table of the argument, or NULL.
 * result: the field table of the reply, or NULL for any term. The reply {:error, Reason} is a refusal. */
#define MESH_METHOD(name, argument, result)                                                                            \
    {                                                                                                                  \
        (name), (argument), (result), NULL, NULL                                                                       \
    }

/* The library's variables for a method, which it sets once. Internal. */
typedef struct mesh_method_slot_ {
    const void *plan;
    uint32_t head; /* the value for the `head` of a mesh_frame_ */
} mesh_method_slot_;

/* A method of MESH_METHODS (mesh/actor.h). Internal. */
typedef struct mesh_typed_method_ {
    uint8_t prefix[4]; /* the message's bytes before the name: a tuple's tag and arity, an atom's tag and length */
    char name[124];
    const char *module;
    const mesh_field *parameters; /* the parameters, described as members of the frame */
    mesh_field result;            /* the row that describes the result; zeroed for void */
    mesh_method_slot_ *slot;
    uint32_t frame_size;
    bool is_const, is_later;
} mesh_typed_method_;

/* The beginning of the handle of a method that replies later. Internal. */
enum { MESH_CALLER_UNSET_, MESH_CALLER_OTHER_, MESH_CALLER_CLIENT_ };
typedef struct mesh_handle_ {
    mesh_from from; /* zeroed unless the message is a call */
    uint64_t caller;
} mesh_handle_;

/* The beginning of a frame: the struct that holds the arguments of a method. Internal. */
typedef struct mesh_frame_ {
    const mesh_typed_method_ *method;
    void *result;
    bool is_unfit; /* true if an integer argument does not fit its parameter */
    uint32_t head; /* if not 0, the message consists of this member and the arguments after it */
} mesh_frame_;

/* Returns the function that calls a method. Its arguments lie as after a mesh_frame_, but need not be aligned.
 * Internal. */
struct mesh_process;
typedef int (*mesh_serve_fn_)(struct mesh_process *self, void *state, const char *arguments, void *result);
typedef struct mesh_dispatcher_ {
    mesh_serve_fn_ (*select)(const mesh_typed_method_ *method);
} mesh_dispatcher_;

/* The kind of a mesh_shape, and its use of the members. The numbers are part of the ABI. Internal. */
enum mesh_shape_kind {
    MESH_SHAPE_ANY_,
    MESH_SHAPE_VOID_, /* as a part of a struct: a member that is not a field */
    MESH_SHAPE_NIL_,
    MESH_SHAPE_BOOL_,
    MESH_SHAPE_INTEGER_, /* an integer from min to max */
    MESH_SHAPE_FLOAT_,
    MESH_SHAPE_STRING_, /* a string of at most max bytes; unlimited if max is 0 */
    MESH_SHAPE_ATOM_,
    MESH_SHAPE_ENUM_,     /* labels: the values */
    MESH_SHAPE_STRUCT_,   /* parts: the members; min is 1 if it may accept other fields */
    MESH_SHAPE_OPTIONAL_, /* one part */
    MESH_SHAPE_LIST_,     /* one part; from min to max elements, unless max is 0 */
    MESH_SHAPE_SET_,      /* one part */
    MESH_SHAPE_TUPLE_,    /* parts: the elements */
    MESH_SHAPE_MAP_,      /* parts: key and value */
    MESH_SHAPE_VARIANT_,  /* parts: the alternatives; labels: their tags, which may be digits, or "" for the index */
    MESH_SHAPE_DURATION_, /* one part: the count of periods of min / max seconds */
    MESH_SHAPE_TIME_,     /* like MESH_SHAPE_DURATION_, for the time since 1970 */
    MESH_SHAPE_METHOD_,   /* parts: the result, and then the parameters; min is 1 if const, and max is 1 if typed */
    MESH_SHAPE_CLIENTS_,  /* like MESH_SHAPE_METHOD_, for a method only for live clients; omits its first parameter */
    MESH_SHAPE_MODULE_,   /* parts: the methods, and then the state; labels: their names */
    MESH_SHAPE_KINDS_
};

/* ---- Details for the comparison of saved types. Internal ---- */

/* The flags of a mesh_shape_details. The numbers are part of the ABI. */
enum {
    MESH_SHAPE_SINGLE_ = 1,         /* a float of 32 bits */
    MESH_SHAPE_SYSTEM_CLOCK_ = 2,   /* a time of std::chrono::system_clock, not of mesh::clock */
    MESH_SHAPE_KEEPS_ = 4,          /* a struct that keeps unknown fields: a state, or one with a mesh::rest */
    MESH_SHAPE_UPGRADES_ = 8,       /* a struct with upgrade_fields */
    MESH_SHAPE_HAND_WRITTEN_ = 16,  /* a shape of the kind ANY whose own codec decides which terms it reads */
    MESH_SHAPE_CONVERTED_ = 32,     /* a codec_by; all else but type_name describes the type that it converts to */
    MESH_SHAPE_UNTYPED_ = 64,       /* a module that is not a typed actor, and has no description */
    MESH_SHAPE_OWN_RESTORE_ = 128,  /* a module whose hand-written restore may read more than its state's type */
    MESH_SHAPE_OWN_HANDLERS_ = 256, /* a module with handle_cast or handle_info, for messages that name no method */
    MESH_SHAPE_REPEATS_ = 512,      /* a set that may have equal elements */
    MESH_SHAPE_UNSAVED_ = 1024      /* a struct or a module with MESH_UNSAVED; schemas do not record it */
};

/* Decodes saved data and discards the result. It needs no node, and runs constructors, codecs and upgrade_fields, but
 * no handler. After an error, `why` has the path and the problem. */
typedef int (*mesh_trial_fn)(mesh_term saved, mesh_reason *why);

/* A table of MESH_TABLES, or one of MESH_DROPPED_TABLES, which has only a name. */
typedef struct mesh_table_shape {
    const char *name;
    const struct mesh_shape *key, *value;
    int (*try_row)(mesh_bytes key, mesh_term value, mesh_reason *why); /* like a mesh_trial_fn */
} mesh_table_shape;

/* Calls `each` with every declared table, which is valid during that call. Fails if the class's constructor throws. */
typedef int (*mesh_tables_fn)(void (*each)(void *context, const mesh_table_shape *table), void *context);

/* The saved data and the handlers of a module. Each pointer may be NULL. */
struct mesh_module;
typedef struct mesh_module_details {
    const struct mesh_shape *state;
    mesh_trial_fn try_state;
    mesh_trial_fn try_message; /* decodes the message of a post or a reminder, such as {:add, Item} */
    mesh_tables_fn tables;
    int (*write_defaults)(mesh_buf *out);                   /* writes the snapshot of a newly constructed object */
    bool (*takes_frames)(const struct mesh_module *module); /* false if the program has replaced one of its handlers */
} mesh_module_details;

/* Writes the places of a struct's listed members to an empty field table. Returns true if it knows of further ones. */
typedef bool (*mesh_members_fn)(struct mesh_field *rows);

/* The members of a mesh_shape that only the comparison of saved types reads. */
typedef struct mesh_shape_details {
    uint32_t flags;
    const char *type_name;             /* qualified name of a struct, an enum or a type with its own codec, or NULL */
    const char *const *alternatives;   /* the qualified name of each alternative of a variant */
    const char *const *declared;       /* the source name of each part of a struct or module, or value of an enum */
    const mesh_module_details *module; /* the details of a module */
    mesh_members_fn list_members;      /* set for a struct that its fields do not fill, or a module saving nothing */
} mesh_shape_details;

/* ---- Shapes. Internal ---- */

/* The description of a C++ type, from mesh/cpp/describe.hpp. Shapes may refer to each other in cycles. Internal. */
typedef struct mesh_shape {
    uint32_t kind;
    uint32_t count; /* the number of parts, or of an enum's values */
    const struct mesh_shape *const *parts;
    int64_t min;
    uint64_t max;
    const char *name; /* the name of a struct or an enum */
    const char *const *labels;
    const struct mesh_cpp_layout *layout; /* the fields of a struct */
    mesh_shape_details details;
} mesh_shape;

#ifndef __cplusplus
/* Takes the `shape` of a mesh_module. Returns NULL if that is NULL. */
static inline const mesh_module_details *mesh_module_details_(const mesh_shape *shape)
{
    return shape != NULL ? shape->details.module : NULL;
}

/* Returns whether the `shape` of a mesh_module is that of a typed actor. */
static inline bool mesh_shape_is_typed_(const mesh_shape *shape)
{
    return shape != NULL && (shape->details.flags & MESH_SHAPE_UNTYPED_) == 0;
}
#endif

#ifdef __cplusplus
}
#endif

#endif
