/* Typed actors in C: a struct is the state, and functions are the methods. docs/c.md is the guide.
 *
 *     struct counter { int total; };
 *     MESH_FIELDS(counter, total);
 *     MESH_METHODS(counter, "Counter", (int, add, (int)));
 *
 *     int counter_add(struct counter *c, int amount, int *total)
 *     {
 *         *total = c->total += amount;
 *         return MESH_OK;
 *     }
 *
 *     MESH_ACTOR(counter);
 *
 * A caller writes mesh_invoke(node, &apples, NULL, counter_add, 1, &total). The messages, replies and states are the
 * terms of a C++ actor: {:add, 1}, 1 and %{total: 1}. Casts, posts, reminders and timers invoke methods too:
 * mesh_postf(self, &apples, mesh_message(counter_add, 1)).
 *
 * Assign, and never strdup or free. A const char *, mesh_bytes, mesh_term or list in the state or in a result may point
 * to anything that is valid when the handler has returned: what an argument points to, a literal, the state, or the
 * memory of mesh_textf and mesh_push. The library then copies it; until then, a list that was assigned shares its
 * elements. A string begins as "", and NULL becomes that too. A pointer into the state lasts only until the handler
 * returns. One to a local variable, or to an array in a parameter, fails the message with the member's name.
 *
 * The same holds for a MESH_UNSAVED member of these types, or of a struct with MESH_FIELDS. But Mesh leaves it alone
 * while it is NULL, or points to static memory or to memory from malloc.
 *
 * What a handler or task receives or builds lasts until it returns, and so does what its awaited tasks have received or
 * built. A task frees it earlier with mesh_release_all, mesh_result_release or mesh_struct_free. But a struct that may
 * outlive them, such as a static one or one from malloc, keeps a task's lists and matches until mesh_struct_free.
 *
 * mesh.h does not include this header. In C++ it is empty, and mesh.hpp has the macros of the same names. */
#ifndef MESH_ACTOR_H
#define MESH_ACTOR_H

#include <mesh.h>
#include <mesh/detail/macros.h>
#include <mesh/detail/members.h>
#include <mesh/detail/methods.h>
#include <mesh/invoke.h>

#ifndef __cplusplus

/* The first parameter of a method that public requests may invoke, and also clients that have joined. With mesh_client,
 * only the latter may. No client can invoke any other method. */
typedef struct mesh_requester {
    uint64_t id;
    mesh_bytes subject;
    mesh_term claims;
} mesh_requester;

/* Returns a formatted string, which lasts until the calling handler or task returns. Elsewhere it is never freed, which
 * is logged as a mistake. It aborts without memory, as does mesh_push. The format must not have %n. */
MESH_API __attribute__((format(printf, 1, 2))) const char *mesh_textf(const char *format, ...);

/* int mesh_refusef(int status, const char *pattern, …)
 * Returns MESH_EREFUSED, which the method must return in turn. Its caller then gets {:error, reason}, where the pattern
 * gives the reason. A durable step is undone, back to its last mesh_commit, and any other process keeps its changes.
 * For a post or a reminder it is a failed attempt, and for a cast it is logged.
 * status: the HTTP status for a live client or a typed route, from 400 to 599, or 0. With 429 or 503 the refusal of any
 * call is temporary: it is not saved under its idempotency key, so a retry is handled anew. No cast is retried. */
#define mesh_refusef(status, ...) mesh_must_return_(MESH_FORMAT_SHORT_(mesh_refusef_args, int, status, __VA_ARGS__))

#pragma GCC system_header /* keeps the steps of the macros out of gcc's messages */
// clang-format off

/* MESH_FIELDS(tag, member…) defines tag_fields, the field table of struct tag (mesh/fields.h), with up to 64 rows:
 *
 *     name                      a number, bool, char[N], const char *, mesh_bytes or mesh_term; or an array of one
 *     (struct other, name)      a struct with MESH_FIELDS, an array of them, or a list
 *     (MESH_DEFAULT, name, 1)   any row of mesh/fields.h, without its type. Also (MESH_RENAMED, "old name")
 *
 * An array has up to three dimensions, as in int grid[8][8]. That of a char[N] does not count.
 *
 * List every member, if only as (MESH_UNSAVED, name): a module that uses an incomplete list cannot be registered. */
#define MESH_FIELDS(tag, ...)                                                                                          \
    MESH_MAP_(MESH_MEMBER_CHECK_, tag, __VA_ARGS__)                                                                    \
    MESH_PROBE_(tag, __VA_ARGS__) /* needs MESH_UNSAVED for an _Atomic, and MESH_FIELD rows for a flexible array */    \
    static const mesh_field tag##_fields[] MESH_UNUSED_ = {MESH_MAP_(MESH_MEMBER_, tag, __VA_ARGS__)                   \
        {.name = #tag, .owner_size = sizeof(struct tag), .count_kind = MESH_PROBE_KIND_, .convert = tag##_probe_}};    \
    MESH_FILL_SLOT_(tag, __COUNTER__)

/* MESH_LIST(tag, type) defines struct tag, a growable array that is empty when zeroed, and tag_fields. The type is one
 * that MESH_FIELDS takes, but no array. Its term is a list. To remove elements, lower the count. */
#define MESH_LIST(tag, T)                                                                                              \
    MESH_BY_TYPE_(T, MESH_STRUCT_TYPE_, MESH_PLAIN_TYPE_, MESH_PLAIN_TYPE_, MESH_PLAIN_TYPE_)(T, tag, _element_)       \
    struct tag { tag##_element_ *items; size_t count; const void *header_; size_t pushes_; };                          \
    static const mesh_field tag##_fields[] MESH_UNUSED_ = {                                                            \
        {MESH_ROW_(struct tag, items, tag##_element_), .count_kind = MESH_FIELD_LIST_,                                 \
         MESH_KIND_OF_(T, tag##_element_)},                                                                            \
        {.name = #tag}};                                                                                               \
    MESH_FILL_SLOT_(tag, __COUNTER__)

/* void mesh_push(struct tag *list, type element) appends an element, which may move the others. Copies of the list
 * keep their elements. The memory lasts until the calling handler or task returns. On a plain thread, the list owns it
 * until mesh_struct_free, and an emptied list reuses it. */
#define mesh_push(list, ...)                                                                                           \
    __extension__({                                                                                                    \
        __auto_type mesh_items_ = &(list)->items;                                                                      \
        __typeof__(**mesh_items_) mesh_element_;                                                                       \
        MESH_STRICT_ mesh_element_ = __VA_ARGS__; MESH_LAX_                                                            \
        (void)(*(__typeof__(*mesh_items_))mesh_list_append(mesh_items_, sizeof mesh_element_) = mesh_element_);        \
    })

/* MESH_METHODS(tag, "Module", (result, name, (parameter…))…) lists up to 64 methods, each with the types of up to 8
 * parameters, or (void). For each it declares the following function, and defines what callers need. So it may stand in
 * a header.
 *
 *     int tag_name(struct tag *state, parameter…, result *out);
 *
 * A type is one that MESH_LIST takes. A method with the result void has no `out`; any other must set it. Only a struct
 * or list there is initialized, with its defaults. The parameter mesh_process * is not a part of the message. A method
 * that is listed as (result, name, (parameter…), const) gets a const state, which is not saved after it. The compiler
 * lets it change the elements of a list, and Mesh keeps that change: see docs/reference/types.md#const-methods.
 *
 * A method that is listed as (result, name, (parameter…), later) replies later. In place of `out`, even if the result
 * is void, it gets a handle: a struct tag_name_reply, which has a field table, and whose member `from` is the call's
 * mesh_from. It may copy the handle, also into the state, where the outermost list or array that has it must be
 * MESH_UNSAVED. Between handlers, Mesh removes an element from a MESH_LIST of the state once it has handles of which
 * none waits (mesh_is_waiting); a zeroed one does not count. See also mesh_allow_repeat and handle_leaving.
 *
 * A method returns MESH_OK, or the result of mesh_refusef or mesh_roll_backf. Any other value fails its message: the
 * caller gets MESH_ECRASHED, a durable step is undone, and the process continues, unless it has called mesh_crash or is
 * supervised. A post, reminder, table write, broadcast or commit that has failed in a method fails it too, unless it
 * refuses or rolls back. So does a send or a timer with invalid arguments. */
#define MESH_METHODS(tag, module, ...)                                                                                 \
    struct tag;                                                                                                        \
    static const char *const tag##_name_ MESH_UNUSED_ = module; /* has the address of an equal literal */              \
    static const mesh_dispatcher_ tag##_dispatcher_ MESH_UNUSED_; /* MESH_ACTOR initializes it */                      \
    MESH_MAP_(MESH_DECLARE_, tag, __VA_ARGS__)                                                                         \
    static const mesh_method tag##_methods_[] MESH_UNUSED_ = {MESH_MAP_(MESH_DESCRIBE_, tag, __VA_ARGS__) {0}};        \
    MESH_MAP_(MESH_SERVE_, tag, __VA_ARGS__)                                                                           \
    static inline MESH_UNUSED_ mesh_serve_fn_ tag##_select_(const mesh_typed_method_ *mesh_method_ MESH_UNUSED_)       \
    {                                                                                                                  \
        MESH_MAP_(MESH_SELECT_, tag, __VA_ARGS__) return NULL;                                                         \
    }                                                                                                                  \
    extern MESH_HIDDEN_ mesh_module tag##_module

/* int mesh_answer(handle, result value) answers the call of a method that replies later. There is no value if the
 * result is void. The value is copied at once. Any handler, task or thread may answer, and the reply of a durable
 * process waits for its save. If the call no longer waits, or the method was not invoked by a call, this does nothing.
 * Errors: MESH_EINVAL (no term can represent the value), MESH_ETOOBIG, MESH_ENOMEM. The call then still waits, and the
 * first two fail the running method. */
#define mesh_answer(handle, ...)                                                                                       \
    __extension__({                                                                                                    \
        __auto_type mesh_to_ = (handle);                                                                               \
        const mesh_handle_ mesh_whom_ = mesh_to_.head_;                                                                \
        MESH_STRICT_ const int mesh_answered_ = mesh_is_waiting(mesh_whom_.from)                                       \
            ? mesh_to_.answer_(mesh_whom_, ##__VA_ARGS__) : ((void)((void)0, ##__VA_ARGS__), MESH_OK); MESH_LAX_       \
        mesh_answered_;                                                                                                \
    })

/* int mesh_refuse_callf(handle, int status, const char *pattern, …) is like mesh_answer, but refuses the call as
 * mesh_refusef does. The running method goes on, and is undone only if it refuses its own call. */
#define mesh_refuse_callf(handle, status, ...)                                                                         \
    __extension__({                                                                                                    \
        const mesh_handle_ mesh_whom_ = (handle).head_;                                                                \
        MESH_FORMAT_(mesh_refuse_callf_args, 2, (mesh_handle_, int), void *, (mesh_whom_, status), __VA_ARGS__);       \
    })

/* MESH_ACTOR(tag, setting…) defines tag_module, for mesh_register_module. A plugin exports it. It is filled before main
 * or other constructors run. Write it once, after MESH_FIELDS, MESH_METHODS and the functions that it names.
 * A setting is a member of mesh_module, such as .awake = true. Its handlers get the messages that name no method.
 * init and restore take the state as a struct tag *, and not as a void *. */
#define MESH_ACTOR(tag, ...)                                                                                           \
    typedef int (*tag##_init_or_restore_)(mesh_process *, struct tag *, mesh_term);                                    \
    struct tag##_settings_ { char none_; tag##_init_or_restore_ init, restore;                                         \
        MESH_APPLY_(MESH_SETTINGS_, (MESH_SETTING_)) };                                                                \
    MESH_STRICT_ _Pragma("GCC diagnostic ignored \"-Woverride-init\"") static const struct tag##_settings_             \
        tag##_settings_ = {.durable = MESH_DURABLE_UNSET_, .none_ = 0, ##__VA_ARGS__}; MESH_LAX_                       \
    static int tag##_init_(mesh_process *p, void *s, mesh_term t) { return tag##_settings_.init(p, s, t); }            \
    static int tag##_restore_(mesh_process *p, void *s, mesh_term t) { return tag##_settings_.restore(p, s, t); }      \
    __attribute__((constructor(101))) static void tag##_fill_(void)                                                    \
    {                                                                                                                  \
        const struct tag##_settings_ *mesh_given_ = &tag##_settings_;                                                  \
        tag##_module = (mesh_module){.size = sizeof(mesh_module), .name = tag##_name_, .fields = tag##_fields,         \
            .methods = tag##_methods_, .traits = MESH_MODULE_TYPED_, .init = mesh_given_->init ? tag##_init_ : NULL,   \
            .restore = mesh_given_->restore ? tag##_restore_ : NULL, MESH_SETTINGS_(MESH_COPY_)};                      \
    }                                                                                                                  \
    static const mesh_dispatcher_ tag##_dispatcher_ = {tag##_select_};                                                 \
    MESH_PLUGIN_NOTE_;                                                                                                 \
    extern MESH_API const mesh_module *const mesh_plugin_actor_##tag;                                                  \
    const mesh_module *const mesh_plugin_actor_##tag = &tag##_module;                                                  \
    mesh_module tag##_module

// clang-format on

/* Without %n, mesh_textf changes no memory of the program, so it need not prevent the proof of MESH_SERVE_AS_const.
 * Internal. */
#ifndef MESH_BUILDING
__attribute__((pure)) const char *mesh_textf(const char *format, ...); // NOLINT(readability-redundant-declaration)
#endif

/* The functions behind the macros. mesh_list_append returns the place of the new element. */
MESH_API void *mesh_list_append(void *list, size_t element_size);
MESH_API int mesh_refusef_args(struct mesh_pattern *site, int status, const char *pattern, const mesh_arg *args,
                               size_t count);

/* The functions behind mesh_answer and mesh_refuse_callf. The frame's `result` points to the value. */
MESH_API int mesh_answer_frame(mesh_handle_ handle, const mesh_frame_ *frame);
MESH_API int mesh_refuse_callf_args(struct mesh_pattern *site, mesh_handle_ handle, int status, const char *pattern,
                                    const mesh_arg *args, size_t count);

/* The test shows a compiler that a refusal is never MESH_OK, so that it does not warn of a result that is unset. */
static inline __attribute__((warn_unused_result)) int mesh_must_return_(int error)
{
    return error != MESH_OK ? error : MESH_EREFUSED;
}

#endif

#endif
