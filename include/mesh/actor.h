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
 * status: the HTTP status for a live client or a typed route, from 400 to 599, or 0. */
#define mesh_refusef(status, ...) mesh_must_return_(MESH_FORMAT_SHORT_(mesh_refusef_args, int, status, __VA_ARGS__))

#pragma GCC system_header /* keeps the steps of the macros out of gcc's messages */
// clang-format off

/* MESH_FIELDS(tag, member…) defines tag_fields, the field table of struct tag (mesh/fields.h), with up to 64 rows:
 *
 *     name                      a number, bool, char[N], const char *, mesh_bytes or mesh_term; or an array of one
 *     (struct other, name)      a struct with MESH_FIELDS, an array of them, or a list
 *     (MESH_DEFAULT, name, 1)   any row of mesh/fields.h, without its type. Also (MESH_RENAMED, "old name")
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

/* int mesh_invoke(mesh_node *node, const mesh_request *to, mesh_result *reply, method, argument…, result *out)
 * Calls a method, such as counter_add, like mesh_call. The request may omit its module. Put parentheses around a
 * compound literal in `to`.
 * out: may be NULL, and is absent if the result is void. Its strings and lists last until the calling handler returns.
 * So they do in a task, which keeps only the latest 2 MiB of those whose reply it has released. A plain thread needs a
 * reply, and they last until that is released.
 * reply: may be NULL. Otherwise it is set as by mesh_call, and after MESH_EREFUSED its value is the reason.
 * The callee may also be a GenServer or a plain module: see docs/reference/types.md#replies.
 * Errors: those of mesh_call; MESH_EREFUSED; MESH_ENOMATCH (the reply has another type); MESH_EINVAL (also if an
 * integer does not fit its parameter, or the request names another module). The compiler warns if the error is
 * ignored, unless the call is cast to void. */
#define mesh_invoke(node, to, reply, method, ...)                                                                      \
    MESH_USED_(method)(__extension__({                                                                                 \
        MESH_APPLY_(MESH_CHECK_, (mesh_check_, !MESH_FOLD_(__builtin_strchr(#to, '{') && !__builtin_strchr(#to, '}')), \
            "mesh_invoke(..., " #__VA_ARGS__ "): put parentheses around the compound literal"))                        \
        MESH_STRICT_ const int mesh_invoked_ =                                                                         \
            MESH_APPLY_(MESH_NAME_, (method, _call_))(node, to, reply, 0, ##__VA_ARGS__); MESH_LAX_                    \
        mesh_invoked_; /* an invalid call as the last statement would cause a second error */                          \
    }))

/* mesh_message(method, argument…) takes the place of the pattern and its arguments in mesh_castf, mesh_postf,
 * mesh_remindf, mesh_send_afterf, mesh_build and the like. The request may omit its module. It expands to the pattern
 * "~m", an array of one argument, and the count 1. */
#define mesh_message(method, ...)                                                                                      \
    "~m", &(mesh_arg){.type = MESH_ARG_MESSAGE, .as.from = __extension__({                                             \
        MESH_ARG_STRICT_ MESH_YIELD_ MESH_APPLY_(MESH_NAME_, (method, _message_))((mesh_node *)0, ##__VA_ARGS__);      \
        MESH_ARG_LAX_ MESH_YIELDED_ }).frame}, (size_t[]){1, MESH_PADDING_}[0]

/* ---- The rest is internal. Each macro's comment says what it expands to ---- */

#define MESH_UNUSED_ __attribute__((unused))
#define MESH_HIDDEN_ __attribute__((visibility("hidden")))

/* The function tag_probe_, which tells a member without a row from padding (enum mesh_probe_kind). */
#if defined(__clang__)
/* The initializers after a designator fill the following members, and then each add an element to the array. Clang
 * rejects braces around the value of an _Atomic, so a union stands in for a struct with one, and reveals nothing. */
#define MESH_PROBE_KIND_ MESH_PROBE_COUNTS_
#define MESH_PROBE_(tag, ...)                                                                                          \
    _Pragma("clang diagnostic push") _Pragma("clang diagnostic ignored \"-Weverything\"")                              \
    static inline int tag##_probe_(void *mesh_bytes_, mesh_term mesh_none_)                                            \
    {                                                                                                                  \
        typedef struct tag mesh_struct_;                                                                               \
        typedef union { char mesh_none_; MESH_MAP_(MESH_PROBED_, MESH_STAND_IN_, __VA_ARGS__) } mesh_union_;           \
        typedef __typeof__(*__builtin_choose_expr(MESH_MAP_(MESH_PROBED_, MESH_ATOMIC_, __VA_ARGS__) 0,                \
                                                  (mesh_union_ *)0, (mesh_struct_ *)0)) mesh_probed_;                  \
        MESH_MAP_(MESH_PROBED_, MESH_COUNT_FROM_, __VA_ARGS__) return MESH_OK;                                         \
    }                                                                                                                  \
    _Pragma("clang diagnostic pop")
/* f##NAME_(m) for a member that is a value or a struct, and f##ROW_(m) for one with MESH_UNSAVED. */
#define MESH_PROBED_(f, m) MESH_BY_FORM_(m, MESH_PROBED_LIST_, MESH_NOTHING_, MESH_PROBED_NAME_)(f, m)
#define MESH_PROBED_NAME_(f, m) f##NAME_(m)
#define MESH_PROBED_LIST_(f, m) MESH_APPLY_(MESH_PROBED_OTHER_, (f, MESH_LIST_ m))
#define MESH_PROBED_OTHER_(f, T, ...)                                                                                  \
    MESH_BY_TYPE_(T, f##NAME_, MESH_NOTHING_, MESH_NOTHING_, MESH_IF_UNSAVED_(T, f##ROW_))(__VA_ARGS__)
#define MESH_IF_UNSAVED_(T, f) MESH_SECOND_(MESH_ROW_IS_##T, MESH_PICK_2_, ~)(f, MESH_NOTHING_, ~, ~)
#define MESH_ROW_IS_MESH_UNSAVED ~, MESH_PICK_1_,
#define MESH_STAND_IN_NAME_(m) char m;
#define MESH_STAND_IN_ROW_(m)
#define MESH_ATOMIC_NAME_(m)
#define MESH_ATOMIC_ROW_(m) __builtin_types_compatible_p(__typeof__(MESH_OF_(mesh_struct_, m)),                        \
    _Atomic(__typeof__(0, MESH_OF_(mesh_struct_, m)))) ||
#define MESH_COUNT_FROM_NAME_(m) ((uint8_t *)mesh_bytes_)[__builtin_offsetof(mesh_struct_, m)] =                       \
    130 - sizeof((mesh_probed_[]){[0].m = {0}, MESH_TWICE_(MESH_8_(MESH_8_({0})))}) / sizeof(mesh_probed_);
#define MESH_COUNT_FROM_ROW_(m)
#define MESH_TWICE_(...) __VA_ARGS__, __VA_ARGS__
#define MESH_8_(...) MESH_TWICE_(MESH_TWICE_(MESH_TWICE_(__VA_ARGS__)))
#elif __has_builtin(__builtin_clear_padding)
/* After an array of structs, gcc before 14.2 clears the wrong bytes. It does not in a union, but there it emits a store
 * for each element, which only a small struct can afford. The padding of the trailer shows whether it was right. */
#define MESH_PROBE_KIND_ MESH_PROBE_PADDING_
#define MESH_PROBE_(tag, ...)                                                                                          \
    static inline int tag##_probe_(void *mesh_bytes_, mesh_term mesh_none_ MESH_UNUSED_)                               \
    {                                                                                                                  \
        struct mesh_probed_ { struct tag mesh_object_; _Alignas(16) char mesh_trailer_; };                             \
        union mesh_exact_ { struct mesh_probed_ mesh_all_; };                                                          \
        __builtin_clear_padding(__builtin_choose_expr(sizeof(struct tag) <= 4096, (union mesh_exact_ *)mesh_bytes_,    \
                                                      (struct mesh_probed_ *)mesh_bytes_));                            \
        return ((char *)mesh_bytes_)[sizeof(struct mesh_probed_) - 1] == 0 ? MESH_OK : MESH_EINVAL;                    \
    }
#else
#define MESH_PROBE_KIND_ MESH_PROBE_PADDING_
#define MESH_PROBE_(tag, ...)                                                                                          \
    static inline int tag##_probe_(void *mesh_bytes_ MESH_UNUSED_, mesh_term mesh_none_ MESH_UNUSED_)                  \
    {                                                                                                                  \
        return MESH_EINVAL;                                                                                            \
    }
#endif

/* The macros that take a pattern expand its arguments several times, and would repeat each error. So mesh_message pads
 * its count with a name that MESH_PICK_ (mesh/pattern.h) then selects, and that passes the arguments on as they are.
 * Without parentheses, that name is a constant. */
#define MESH_READY_(f, ...) f##READY_(__VA_ARGS__)
enum { MESH_READY_ };
#define MESH_ARG_READY_(...) __VA_ARGS__
#define MESH_FORMAT_READY_(function, n, types, spare, leading, ...) function(NULL, MESH_LIST_ leading, __VA_ARGS__)
#define MESH_PADDING_ MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_,       \
    MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_

/* Between MESH_STRICT_ and MESH_LAX_, a value of the wrong type is an error. MESH_CHECK_ is a static assertion.
 * MESH_CALLER_ begins the definition of a function for callers, and MESH_CALLED_AS_ follows it. MESH_YIELD_ and
 * MESH_YIELDED_ surround the value of a statement expression. MESH_USED_ is a function that returns its argument, and
 * whose result must be used. In a system header, gcc warns only if the caller's text has formed that function's name,
 * so MESH_USED_AS_ defines one for each method.
 *
 * Both compilers get the form with the shortest errors. Clang lists every step of the macros below most errors, but not
 * below the use of a deprecated or unavailable function. gcc adds a declaration to each, but not that of a pointer. */
#define MESH_STRICT_ _Pragma("GCC diagnostic push") MESH_FORBID_("-Wincompatible-pointer-types")                       \
    MESH_FORBID_("-Wint-conversion") MESH_FORBID_("-Wpointer-sign") MESH_FORBID_("-Wfloat-conversion")
#define MESH_LAX_ _Pragma("GCC diagnostic pop")
#ifdef __clang__
#define MESH_FORBID_(warning) MESH_PRAGMA_(clang diagnostic fatal warning)
#define MESH_CHECK_(name, condition, text)                                                                             \
    __attribute__((overloadable, deprecated(text))) char name(char (*)[1]);                                            \
    __attribute__((overloadable)) char name(char (*)[2]);                                                              \
    MESH_STRICT_ MESH_FORBID_("-Wdeprecated-declarations")                                                             \
    _Static_assert(sizeof name((char (*)[1 + !!(condition)])0) && (condition), text); MESH_LAX_
#define MESH_CALLER_(T, name, text) __attribute__((overloadable, unavailable(text))) T name(const void *, ...);        \
    __attribute__((overloadable)) static inline MESH_UNUSED_ T name
#define MESH_CALLED_AS_(name)
#define MESH_YIELD_ __auto_type mesh_value_ =
#define MESH_YIELDED_ mesh_value_;
#define MESH_USED_(method) mesh_invoke_error_
#define MESH_USED_AS_(name)
static inline __attribute__((warn_unused_result)) int mesh_invoke_error_(int error) { return error; }
#else
#define MESH_FORBID_(warning) MESH_PRAGMA_(GCC diagnostic error warning)
#define MESH_CHECK_(name, condition, text) _Static_assert(condition, text);
#define MESH_CALLER_(T, name, text) static inline T name##is_
#define MESH_CALLED_AS_(name) static __typeof__(name##is_) *const name MESH_UNUSED_ = name##is_;
#define MESH_YIELD_
#define MESH_YIELDED_
#define MESH_USED_(method) MESH_BY_FORM_(method, MESH_NOTHING_, MESH_NOTHING_, MESH_USED_NAME_)(method)
#define MESH_USED_NAME_(method) method##_error_
#define MESH_USED_AS_(name) [[__nodiscard__]] static inline int name(int mesh_error_) { return mesh_error_; }
#endif

/* MESH_STRICT_ and MESH_LAX_ within the argument of another macro. gcc 11 would move them in front of that macro, where they
 * have no effect, and are a syntax error unless it begins a statement. */
#if defined(__clang__) || __GNUC__ >= 12
#define MESH_ARG_STRICT_ MESH_STRICT_
#define MESH_ARG_LAX_ MESH_LAX_
#else
#define MESH_ARG_STRICT_
#define MESH_ARG_LAX_
#endif

/* f(x, a) for each of 64 arguments a, of which the last are empty. Recursion would lengthen compilers' notes. */
#define MESH_MAP_(f, x, ...)                                                                                           \
    MESH_MAP_1_(f, x, __VA_ARGS__,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,,)
#define MESH_MAP_1_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q, ...)                                         \
    MESH_MAP_16_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q) MESH_MAP_2_(f, x, __VA_ARGS__)
#define MESH_MAP_2_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q, ...)                                         \
    MESH_MAP_16_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q) MESH_MAP_3_(f, x, __VA_ARGS__)
#define MESH_MAP_3_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q, ...)                                         \
    MESH_MAP_16_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q) MESH_MAP_4_(f, x, __VA_ARGS__)
#define MESH_MAP_4_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q, extra, ...)                                  \
    MESH_MAP_16_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q)                                                 \
    MESH_BY_FORM_(extra, MESH_TOO_MANY_, MESH_NOTHING_, MESH_TOO_MANY_)(x.extra is one too many: at most 64 are listed)
#define MESH_MAP_16_(f, x, a, b, c, d, e, g, h, i, j, k, l, m, n, o, p, q)                                             \
    f(x, a) f(x, b) f(x, c) f(x, d) f(x, e) f(x, g) f(x, h) f(x, i) f(x, j) f(x, k) f(x, l) f(x, m) f(x, n) f(x, o)    \
    f(x, p) f(x, q)

/* An error with this text. */
#define MESH_TOO_MANY_(...) MESH_PRAGMA_(GCC error #__VA_ARGS__)
#define MESH_PRAGMA_(...) _Pragma(#__VA_ARGS__)

/* One of three macros: for an argument in parentheses, an empty one, and a name. No parenthesis may follow a name,
 * which can also be that of a macro, such as min. */
#define MESH_BY_FORM_(a, list, empty, name)                                                                            \
    MESH_SECOND_(MESH_IF_LIST_ a, MESH_FORM_OF_NAME_, ~)(a)(list, empty, name, ~)
#define MESH_IF_LIST_(...) ~, MESH_FORM_OF_LIST_,
#define MESH_FORM_OF_LIST_(a) MESH_PICK_1_
#define MESH_FORM_OF_NAME_(a) MESH_SECOND_(MESH_IF_EMPTY_##a, MESH_PICK_3_, ~)
#define MESH_IF_EMPTY_ ~, MESH_PICK_2_,

/* One of four macros, by the first token of a type: for a struct, void or nothing, the process, and any other. */
#define MESH_BY_TYPE_(T, tagged, none, self, any) MESH_SECOND_(MESH_IS_##T, MESH_PICK_4_, ~)(tagged, none, self, any)
#define MESH_IS_struct ~, MESH_PICK_1_,
#define MESH_IS_void ~, MESH_PICK_2_,
#define MESH_IS_ ~, MESH_PICK_2_,
#define MESH_IS_mesh_process ~, MESH_PICK_3_,
#define MESH_PICK_1_(a, b, c, d) a
#define MESH_PICK_2_(a, b, c, d) b
#define MESH_PICK_3_(a, b, c, d) c
#define MESH_PICK_4_(a, b, c, d) d
#define MESH_SECOND_(...) MESH_PICK_2_OF_(__VA_ARGS__)
#define MESH_PICK_2_OF_(a, b, ...) b
#define MESH_NOTHING_(...)

/* other_fields, for the type struct other. */
#define MESH_TABLE_OF_(T) MESH_TABLE_AFTER_(MESH_IS_##T)
#define MESH_TABLE_AFTER_(...) MESH_TABLE_NAMED_(__VA_ARGS__)
#define MESH_TABLE_NAMED_(a, b, other) other##_fields

/* (MESH_UNSAVED, name) does not name a type, and C cannot go from a type to its table. So each MESH_FIELDS and MESH_LIST
 * fills the *slot* that __COUNTER__ selects, and MESH_UNSAVED compares its member's type with those of the first 200.
 * Filling a slot completes its struct, defines its pointer, and gives its array a length, by which it counts as filled.
 * That array exists only as a declaration. */
#define MESH_FILL_SLOT_(tag, n) MESH_FILL_SLOT_AT_(tag, n)
#define MESH_FILL_SLOT_AT_(tag, n)                                                                                     \
    struct mesh_slot_##n##_ { struct tag *type; };                                                                     \
    _Pragma("GCC diagnostic push") _Pragma("GCC diagnostic ignored \"-Wredundant-decls\"")                             \
    extern char mesh_slot_mark_##n##_[2] MESH_UNUSED_; _Pragma("GCC diagnostic pop")                                   \
    static const mesh_field *const mesh_slot_table_##n##_ MESH_UNUSED_ = tag##_fields
#define MESH_SLOTS_10_(f, x, n)                                                                                        \
    f(x, n##0) f(x, n##1) f(x, n##2) f(x, n##3) f(x, n##4) f(x, n##5) f(x, n##6) f(x, n##7) f(x, n##8) f(x, n##9)
#define MESH_SLOTS_5_(f, x, a, b, c, d, e) MESH_SLOTS_10_(f, x, a) MESH_SLOTS_10_(f, x, b) MESH_SLOTS_10_(f, x, c)     \
    MESH_SLOTS_10_(f, x, d) MESH_SLOTS_10_(f, x, e)
#define MESH_SLOTS_(f, x) MESH_SLOTS_5_(f, x,, 1, 2, 3, 4) MESH_SLOTS_5_(f, x, 5, 6, 7, 8, 9)                          \
    MESH_SLOTS_5_(f, x, 10, 11, 12, 13, 14) MESH_SLOTS_5_(f, x, 15, 16, 17, 18, 19)
#define MESH_EMPTY_SLOT_(unused, n) struct mesh_slot_##n##_; extern char mesh_slot_mark_##n##_[];                      \
    static const mesh_field *const mesh_slot_table_##n##_ MESH_UNUSED_;
struct mesh_no_slot_ { struct mesh_no_slot_ *type; };
MESH_SLOTS_(MESH_EMPTY_SLOT_, ~)

#define MESH_SLOT_TYPE_(n) __typeof__(*_Generic(&mesh_slot_mark_##n##_, char (*)[1]: (struct mesh_no_slot_ *)0,        \
    default: (struct mesh_slot_##n##_ *)0)->type)
#define MESH_FITS_SLOT_(T, n) _Generic((T *)0, MESH_SLOT_TYPE_(n) *: 1, MESH_SLOT_TYPE_(n) (*)[]: 1, default: 0)
#define MESH_SLOT_OR_(T, n) MESH_FITS_SLOT_(T, n) |
#define MESH_SLOT_ELSE_(T, n) MESH_FITS_SLOT_(T, n) ? &mesh_slot_table_##n##_ :
#define MESH_SLOTS_EXIST_ ~, ~, MESH_SLOTS_

/* The checks of one argument of MESH_FIELDS. They define its type and its code (mesh/fields.h). */
#define MESH_MEMBER_CHECK_(tag, m) MESH_BY_FORM_(m, MESH_LISTED_CHECK_, MESH_NOTHING_, MESH_NAMED_CHECK_)(tag, m)
#define MESH_MEMBER_TYPE_(tag, m)                                                                                      \
    enum { tag##_##m##_end_ = __builtin_offsetof(struct tag, m) + 1 };                                                 \
    MESH_CHECK_(tag##_has_##m##_, tag##_##m##_end_, "struct " #tag " must be defined, with a member " #m)              \
    typedef __typeof__(((struct tag *)0)->m) tag##_##m##_member_;
#define MESH_NAMED_CHECK_(tag, m)                                                                                      \
    MESH_MEMBER_TYPE_(tag, m)                                                                                          \
    enum { tag##_##m##_code_ = MESH_CODE_(tag##_##m##_member_, MESH_CODES_(mesh_term, MESH_FIELD_VIEW_)) };            \
    MESH_CHECK_(tag##_##m##_is_, tag##_##m##_code_, #tag "." #m ": use a number, bool, char[N], const char *, "        \
        "mesh_bytes, mesh_term or an array of one; write (struct its_tag, " #m ") for a struct, and "                  \
        "(MESH_UNSAVED, " #m ") to leave it out")
#define MESH_LISTED_CHECK_(tag, m) MESH_APPLY_(MESH_OTHER_CHECK_, (tag, MESH_LIST_ m))
#define MESH_OTHER_CHECK_(tag, T, ...)                                                                                 \
    MESH_BY_TYPE_(T, MESH_STRUCT_CHECK_, MESH_NOTHING_, MESH_NOTHING_, MESH_NOTHING_)(tag, T, __VA_ARGS__)
#define MESH_STRUCT_CHECK_(tag, T, m)                                                                                  \
    MESH_MEMBER_TYPE_(tag, m)                                                                                          \
    MESH_CHECK_(tag##_##m##_is_, __builtin_types_compatible_p(tag##_##m##_member_, T) ||                               \
        __builtin_types_compatible_p(tag##_##m##_member_, T[]), #tag "." #m " is no " #T ", nor an array of them")

/* The row of one argument of MESH_FIELDS, and a comma. Some rows of mesh/fields.h have no type, and MESH_REST is copied
 * here. Those macros are selected like types. */
#define MESH_MEMBER_(tag, m) MESH_BY_FORM_(m, MESH_LISTED_MEMBER_, MESH_NOTHING_, MESH_NAMED_MEMBER_)(tag, m)
#define MESH_NAMED_MEMBER_(tag, m)                                                                                     \
    {MESH_CODED_ROW_(struct tag, m, tag##_##m##_end_ - 1, 0, tag##_##m##_member_, tag##_##m##_code_)},
#define MESH_LISTED_MEMBER_(tag, m) MESH_APPLY_(MESH_OTHER_MEMBER_, (tag, MESH_LIST_ m))
#define MESH_OTHER_MEMBER_(tag, T, ...)                                                                                \
    MESH_BY_TYPE_(T, MESH_STRUCT_MEMBER_, MESH_VERSION_ROW_, MESH_REST_ROW_, MESH_TYPED_ROW_)(tag, T, __VA_ARGS__),
#define MESH_IS_MESH_RENAMED ~, MESH_PICK_2_,
#define MESH_IS_MESH_DROPPED ~, MESH_PICK_2_,
#define MESH_IS_MESH_CONVERT ~, MESH_PICK_2_,
#define MESH_IS_MESH_REST ~, MESH_PICK_3_,
#define MESH_VERSION_ROW_(tag, row, ...) row(__VA_ARGS__)
#define MESH_TYPED_ROW_(tag, row, ...) row(struct tag, __VA_ARGS__)
#define MESH_REST_ROW_(tag, row, m) {MESH_ROW_(struct tag, m, mesh_term), .count_kind = MESH_FIELD_VIEW_,              \
    .kind = _Generic(MESH_OF_(struct tag, m), mesh_term: MESH_FIELD_REST_)}
#define MESH_STRUCT_MEMBER_(tag, T, m) {MESH_PLACE_(struct tag, m, tag##_##m##_end_ - 1, 0),                           \
    .kind = MESH_FIELD_STRUCT_, .size = sizeof(T), .details = MESH_TABLE_OF_(T),                                       \
    .capacity = __builtin_types_compatible_p(tag##_##m##_member_, T) ? 0 : sizeof(tag##_##m##_member_) / sizeof(T)}
#define MESH_APPLY_(f, arguments) f arguments
#define MESH_NAME_(method, suffix) (method##suffix)

/* A typedef of a parameter, result or element as name##suffix. An unsuitable type is an error, and then a pointer. */
#define MESH_PLAIN_TYPE_(T, name, suffix)                                                                              \
    typedef __typeof__(_Generic((void (*)(T))0, MESH_VALUE_TYPES_(MESH_IF_TAKING_) default: (void *)0)) name##suffix;  \
    MESH_CHECK_(name##suffix##is_, !__builtin_types_compatible_p(name##suffix, void *), #name " cannot have " #T       \
        ": use a number, bool, const char *, mesh_bytes, mesh_term, or a struct with its tag and not a pointer to it")
#define MESH_STRUCT_TYPE_(T, name, suffix)                                                                             \
    MESH_CHECK_(name##suffix##is_,                                                                                     \
        !MESH_FOLD_(__builtin_strchr(&(#T)[sizeof "struct"], ' ') || __builtin_strchr(#T, '*')),                       \
        #name " cannot have " #T ": write only the struct's type, without a name or a *")                              \
    typedef __typeof__(__builtin_va_arg(*(__builtin_va_list *)0, T)) name##suffix; /* T, with a short error */
#define MESH_VALUE_TYPES_(X) MESH_PLAIN_TYPES_(X) X(char, MESH_CHAR_KIND_)                                             \
    X(mesh_term, MESH_FIELD_VIEW_) X(mesh_client, MESH_FIELD_CLIENT_) X(mesh_requester, MESH_FIELD_REQUESTER_)
#define MESH_IF_TAKING_(T, kind) void (*)(T): (T){0},

/* The kind and the table in the row of such a typedef. */
#define MESH_KIND_OF_(T, type)                                                                                         \
    MESH_BY_TYPE_(T, MESH_STRUCT_KIND_, MESH_NOTHING_, MESH_NOTHING_, MESH_PLAIN_KIND_)(T, type)
#define MESH_STRUCT_KIND_(T, type) .kind = MESH_FIELD_STRUCT_, .details = 1 ? MESH_TABLE_OF_(T) : NULL
#define MESH_PLAIN_KIND_(T, type) .kind = _Generic((type *)0, MESH_VALUE_TYPES_(MESH_IF_POINTER_) default: 0)

/* f(T, method, slot) for each parameter that is in the message, and self(T, method, slot) for the process. The slots
 * are _1 to _8. MESH_IF_VALUE_ is the same for one type, such as that of the slot _result. */
#define MESH_PARAMETERS_(f, self, m, list) MESH_PARAMETERS_OF_(f, self, m, MESH_LIST_ list,,,,,,,,,)
#define MESH_PARAMETERS_OF_(...) MESH_PARAMETERS_8_(__VA_ARGS__)
#define MESH_PARAMETERS_8_(f, s, m, A, B, C, D, E, F, G, H, extra, ...)                                                \
    MESH_IF_VALUE_(f, s, m, A, _1) MESH_IF_VALUE_(f, s, m, B, _2) MESH_IF_VALUE_(f, s, m, C, _3)                       \
    MESH_IF_VALUE_(f, s, m, D, _4) MESH_IF_VALUE_(f, s, m, E, _5) MESH_IF_VALUE_(f, s, m, F, _6)                       \
    MESH_IF_VALUE_(f, s, m, G, _7) MESH_IF_VALUE_(f, s, m, H, _8)
#define MESH_IF_VALUE_(f, self, m, T, slot) MESH_BY_TYPE_(T, f, MESH_NOTHING_, self, f)(T, m, slot)
#define MESH_VALUES_(f, m, list) MESH_PARAMETERS_(f, MESH_NOTHING_, m, list)
#define MESH_RESULT_(f, m, R) MESH_IF_VALUE_(f, MESH_NOTHING_, m, R, _result)

/* The parts of a method's code for one slot. A caller's integer is wide, so that the library can refuse one that does
 * not fit, and a caller's bool is an integer, so that a pointer is an error. */
#define MESH_TYPES_(T, m, slot)                                                                                        \
    MESH_BY_TYPE_(T, MESH_STRUCT_TYPE_, ~, ~, MESH_PLAIN_TYPE_)(T, m, slot##_)                                         \
    typedef __typeof__(_Generic((m##slot##_){0}, MESH_INTEGER_TYPES_(MESH_IF_INTEGER_) bool: 0LL, float: 0.0,          \
        default: (m##slot##_){0})) m##_argument##slot;
#define MESH_IF_INTEGER_(T, kind) T: (mesh_integer_)0,
#define MESH_IN_PROTOTYPE_(T, m, slot) , T
#define MESH_OUT_OF_PROTOTYPE_(T, m, slot) , m##_result_ *
#define MESH_IN_FRAME_(T, m, slot) m##slot##_ slot;
#define MESH_IN_ROWS_(T, m, slot)                                                                                      \
    {.offset = offsetof(struct m##_frame_, slot), .size = sizeof(m##slot##_), MESH_KIND_OF_(T, m##slot##_)},
#define MESH_RESULT_ROW_(T, m, slot) .result = {.size = sizeof(m##_result_), MESH_KIND_OF_(T, m##_result_)},
#define MESH_OF_CALLER_(T, m, slot) , const m##_argument##slot slot
#define MESH_OUT_OF_CALLER_(T, m, slot) , m##_result_ *_result
#define MESH_PACK_(T, m, slot) , __extension__(m##slot##_)slot
#define MESH_IS_UNFIT_(T, m, slot) |                                                                                   \
    (_Generic(slot, mesh_integer_: slot, default: 0) !=                                                                \
     _Generic(slot, mesh_integer_: __extension__(m##slot##_)slot, default: 0))
#define MESH_PACK_RESULT_(T, m, slot) mesh_packed_.head.result = _result;
#define MESH_UNPACK_(T, m, slot) , ((const struct __attribute__((packed, may_alias)) { m##slot##_ value; } *)          \
    (mesh_arguments_ + (offsetof(struct m##_frame_, slot) - sizeof(mesh_frame_))))->value
#define MESH_UNPACK_SELF_(T, m, slot) , mesh_self_
#define MESH_UNPACK_RESULT_(T, m, slot) , mesh_result_

/* f(tag, tag_name, name, result, parameters, const or nothing) for an argument of MESH_METHODS. */
#define MESH_METHOD_(f, tag, m)                                                                                        \
    MESH_BY_FORM_(m, MESH_METHOD_IN_, MESH_NOTHING_, MESH_METHOD_IN_)(f, tag, MESH_LIST_ m,,)
#define MESH_METHOD_IN_(...) MESH_METHOD_OF_(__VA_ARGS__)
#define MESH_METHOD_OF_(f, tag, R, name, list, is_const, ...) f(tag, tag##_##name, #name, R, list, is_const)

/* For one method: its types, its prototype, the frame that holds its arguments, its description, the function of
 * mesh_message, which returns a frame, and that of mesh_invoke. */
#define MESH_DECLARE_(tag, m) MESH_METHOD_(MESH_DECLARE_ONE_, tag, m)
#define MESH_DECLARE_ONE_(tag, m, text, R, list, C)                                                                    \
    MESH_VALUES_(MESH_TYPES_, m, list) MESH_RESULT_(MESH_TYPES_, m, R)                                                 \
    MESH_HIDDEN_ int m(C struct tag * MESH_PARAMETERS_(MESH_IN_PROTOTYPE_, MESH_IN_PROTOTYPE_, m, list)                \
                       MESH_RESULT_(MESH_OUT_OF_PROTOTYPE_, m, R));                                                    \
    struct m##_frame_ { mesh_frame_ head; MESH_VALUES_(MESH_IN_FRAME_, m, list) };                                     \
    static const mesh_field m##_rows_[] MESH_UNUSED_ = {MESH_VALUES_(MESH_IN_ROWS_, m, list) {0}};                     \
    _Static_assert(sizeof text <= sizeof(((mesh_typed_method_ *)0)->name), text " is too long for a method's name");   \
    static mesh_method_slot_ m##_slot_ MESH_UNUSED_;                                                                   \
    static const mesh_typed_method_ m##_method_ MESH_UNUSED_ = {MESH_RESULT_(MESH_RESULT_ROW_, m, R)                   \
        .prefix = {104, sizeof m##_rows_ / sizeof(mesh_field), 119, sizeof text - 1}, .name = text,                    \
        .module = tag##_name_, .parameters = m##_rows_, .frame_size = sizeof(struct m##_frame_), .slot = &m##_slot_,   \
        .is_const = _Generic((C int *)0, int *: false, const int *: true)};                                            \
    struct m##_packed_ { struct m##_frame_ frame[1]; };                                                                \
    MESH_CALLER_(struct m##_packed_, m##_message_, #m " takes " #list ", except for a mesh_process *")                 \
        (mesh_node *mesh_method_ MESH_UNUSED_ MESH_VALUES_(MESH_OF_CALLER_, m, list))                                  \
    {                                                                                                                  \
        return (struct m##_packed_){{{{&m##_method_, NULL, 0 MESH_VALUES_(MESH_IS_UNFIT_, m, list),                    \
            __atomic_load_n(&m##_slot_.head, __ATOMIC_RELAXED)} MESH_VALUES_(MESH_PACK_, m, list)}}};                  \
    }                                                                                                                  \
    MESH_CALLED_AS_(m##_message_)                                                                                      \
    MESH_CALLER_(int, m##_call_, #m " takes " #list ", except for a mesh_process *, and then a pointer to its "        \
                 "result, unless that is void; it is " #R)                                                             \
        (mesh_node *mesh_node_, const mesh_request *mesh_to_, mesh_result *mesh_reply_,                                \
        int mesh_method_ MESH_UNUSED_ MESH_VALUES_(MESH_OF_CALLER_, m, list) MESH_RESULT_(MESH_OUT_OF_CALLER_, m, R))  \
    {                                                                                                                  \
        struct m##_frame_ mesh_packed_ = {{&m##_method_, NULL, 0 MESH_VALUES_(MESH_IS_UNFIT_, m, list), 0}             \
            MESH_VALUES_(MESH_PACK_, m, list)};                                                                        \
        MESH_RESULT_(MESH_PACK_RESULT_, m, R)                                                                          \
        return mesh_invoke_frame(mesh_node_, mesh_to_, mesh_reply_, &mesh_packed_.head);                               \
    }                                                                                                                  \
    MESH_CALLED_AS_(m##_call_) MESH_USED_AS_(m##_error_)

/* Its row in the module's methods, the function that calls it, and the statement that returns that. */
#define MESH_DESCRIBE_(tag, m) MESH_METHOD_(MESH_DESCRIBE_ONE_, tag, m)
#define MESH_DESCRIBE_ONE_(tag, m, text, ...)                                                                          \
    {.name = text, .typed = &m##_method_, .dispatcher = &tag##_dispatcher_},
#define MESH_SERVE_(tag, m) MESH_METHOD_(MESH_SERVE_ONE_, tag, m)
#define MESH_SERVE_ONE_(tag, m, text, R, list, C) MESH_SERVE_AS_##C(m, m(mesh_state_                                   \
    MESH_PARAMETERS_(MESH_UNPACK_, MESH_UNPACK_SELF_, m, list) MESH_RESULT_(MESH_UNPACK_RESULT_, m, R)))
#define MESH_SERVER_(m) static inline MESH_UNUSED_ int m##_serve_(mesh_process *mesh_self_ MESH_UNUSED_,               \
    void *mesh_state_, const char *mesh_arguments_ MESH_UNUSED_, void *__restrict mesh_result_ MESH_UNUSED_)
#define MESH_SERVE_AS_(m, ...) MESH_SERVER_(m) { return __VA_ARGS__; }
#define MESH_SELECT_(tag, m) MESH_METHOD_(MESH_SELECT_ONE_, tag, m)
#define MESH_SELECT_ONE_(tag, m, ...) if (mesh_method_ == &m##_method_) return m##_serve_;

/* A const method sets the first byte of its process if the compiler proves that it has changed no list. The empty asm
 * hides where the witness points, so it may be any byte of any element. A compiler that still knows its value after the
 * call has therefore seen all of the method's stores, and none can reach an element. */
#define MESH_SERVE_AS_const(m, ...) __attribute__((flatten)) MESH_SERVER_(m)                                           \
    {                                                                                                                  \
        unsigned char *mesh_witness_ = (unsigned char *)mesh_self_;                                                    \
        __asm__("" : "+r"(mesh_witness_));                                                                             \
        const unsigned char mesh_before_ = *mesh_witness_;                                                             \
        const int mesh_error_ = __VA_ARGS__;                                                                           \
        if (mesh_error_ == MESH_OK && __builtin_constant_p(*mesh_witness_ == mesh_before_))                            \
            *mesh_witness_ = 1;                                                                                        \
        return mesh_error_;                                                                                            \
    }

/* Without %n, mesh_textf changes no memory of the program, so a call of it need not prevent that proof. */
#ifndef MESH_BUILDING
__attribute__((pure)) const char *mesh_textf(const char *format, ...); // NOLINT(readability-redundant-declaration)
#endif

/* f(member) for the members of mesh_module that MESH_ACTOR passes on; a declaration of one; and its initializer. */
#define MESH_SETTINGS_(f)                                                                                              \
    f(handle_call) f(handle_cast) f(handle_info) f(terminate) f(conflict) f(idle_timeout_ms) f(max_mailbox) f(durable) \
    f(awake) f(key_ms) f(post_attempts) f(post_retry_ms) f(reminder_attempts) f(reminder_retry_ms) f(short_lived)      \
    f(presence) f(on_purpose) f(handle_returned)
#define MESH_SETTING_(m) __typeof__(MESH_OF_(mesh_module, m)) m;
#define MESH_COPY_(m) .m = mesh_given_->m,

// clang-format on

__extension__ typedef __int128 mesh_integer_;

/* The functions behind the macros. mesh_list_append returns the place of the new element. */
MESH_API int mesh_invoke_frame(mesh_node *node, const mesh_request *to, mesh_result *reply, mesh_frame_ *frame);
MESH_API void *mesh_list_append(void *list, size_t element_size);
MESH_API int mesh_refusef_args(struct mesh_pattern *site, int status, const char *pattern, const mesh_arg *args,
                               size_t count);

/* The test shows a compiler that a refusal is never MESH_OK, so that it does not warn of a result that is unset. */
static inline __attribute__((warn_unused_result)) int mesh_must_return_(int error)
{
    return error != MESH_OK ? error : MESH_EREFUSED;
}

#endif

#endif
