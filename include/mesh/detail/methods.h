/* The parts of MESH_METHODS, MESH_LIST and MESH_ACTOR (mesh/actor.h): the types of parameters, and the code for each
 * method. Each macro's comment says what it expands to. Internal. */
#ifndef MESH_DETAIL_METHODS_H
#define MESH_DETAIL_METHODS_H

#include <mesh/detail/macros.h>

#ifndef __cplusplus

#pragma GCC system_header /* keeps the steps of the macros out of gcc's messages */
// clang-format off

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
#define MESH_OF_CALLBACK_(T, m, slot) , m##_result_
#define MESH_TO_CALLBACK_(T, m, slot)                                                                                  \
    , ((const struct __attribute__((packed, may_alias)) { m##_result_ value; } *)mesh_result_)->value
#define MESH_PACK_(T, m, slot) , __extension__(m##slot##_)slot
#define MESH_IS_UNFIT_(T, m, slot) |                                                                                   \
    (_Generic(slot, mesh_integer_: slot, default: 0) !=                                                                \
     _Generic(slot, mesh_integer_: __extension__(m##slot##_)slot, default: 0))
#define MESH_PACK_RESULT_(T, m, slot) mesh_packed_.head.result = _result;
#define MESH_UNPACK_(T, m, slot) , ((const struct __attribute__((packed, may_alias)) { m##slot##_ value; } *)          \
    (mesh_arguments_ + (offsetof(struct m##_frame_, slot) - sizeof(mesh_frame_))))->value
#define MESH_UNPACK_SELF_(T, m, slot) , mesh_self_
#define MESH_UNPACK_RESULT_(T, m, slot) , mesh_result_

/* f(tag, tag_name, name, result, parameters, const or later or nothing) for an argument of MESH_METHODS. */
#define MESH_METHOD_(f, tag, m)                                                                                        \
    MESH_BY_FORM_(m, MESH_METHOD_IN_, MESH_NOTHING_, MESH_METHOD_IN_)(f, tag, MESH_LIST_ m,,)
#define MESH_METHOD_IN_(...) MESH_METHOD_OF_(__VA_ARGS__)
#define MESH_METHOD_OF_(f, tag, R, name, list, manner, ...) f(tag, tag##_##name, #name, R, list, manner)

/* The first of two macros for a method that replies later, and otherwise the second; and the qualifier of its state. */
#define MESH_IF_LATER_(yes, no) no
#define MESH_IF_LATER_const(yes, no) no
#define MESH_IF_LATER_later(yes, no) yes
#define MESH_QUALIFIER_
#define MESH_QUALIFIER_const const
#define MESH_QUALIFIER_later

/* The type of a method's handle and its table; and the function behind mesh_answer, to which a handle points. */
#define MESH_HANDLE_(m, R)                                                                                             \
    struct m##_reply {                                                                                                 \
        __extension__ union { mesh_handle_ head_; mesh_from from; };                                                   \
        int (*answer_)(mesh_handle_ MESH_RESULT_(MESH_OF_CALLER_, m, R));                                              \
    };                                                                                                                 \
    static const mesh_field m##_reply_fields[] MESH_UNUSED_ = {                                                        \
        {MESH_ROW_(struct m##_reply, from, struct m##_reply), .kind = MESH_FIELD_UNSAVED_,                             \
         .count_kind = MESH_FIELD_HANDLE_},                                                                            \
        {0}};                                                                                                          \
    MESH_FILL_SLOT_(m##_reply, __COUNTER__);
#define MESH_ANSWERER_(m, R)                                                                                           \
    static inline MESH_UNUSED_ int m##_answer_(mesh_handle_ mesh_to_ MESH_RESULT_(MESH_OF_CALLER_, m, R))              \
    {                                                                                                                  \
        return mesh_answer_frame(mesh_to_, &(mesh_frame_){MESH_RESULT_(MESH_PACK_ANSWER_, m, R)                        \
            .method = &m##_method_, .is_unfit = 0 MESH_RESULT_(MESH_IS_UNFIT_, m, R)});                                \
    }
#define MESH_PACK_ANSWER_(T, m, slot) .result = (m##_result_[]){__extension__(m##_result_)slot},

/* The last parameter of a method, and its argument: a handle, or else a pointer to the result. */
#define MESH_HANDLE_PARAMETER_(m, R) , struct m##_reply
#define MESH_OUT_PARAMETER_(m, R) MESH_RESULT_(MESH_OUT_OF_PROTOTYPE_, m, R)
#define MESH_HANDLE_ARGUMENT_(m, R) , (struct m##_reply){{*(const mesh_handle_ *)mesh_result_}, m##_answer_}
#define MESH_OUT_ARGUMENT_(m, R) MESH_RESULT_(MESH_UNPACK_RESULT_, m, R)

/* For one method: its types, its prototype, the frame that holds its arguments, its description, the function of
 * mesh_message, which returns a frame, that of the calls that wait, and those that take and call a callback. */
#define MESH_DECLARE_(tag, m) MESH_METHOD_(MESH_DECLARE_ONE_, tag, m)
#define MESH_DECLARE_ONE_(tag, m, text, R, list, C)                                                                    \
    MESH_VALUES_(MESH_TYPES_, m, list) MESH_RESULT_(MESH_TYPES_, m, R)                                                 \
    MESH_IF_LATER_##C(MESH_HANDLE_, MESH_NOTHING_)(m, R)                                                               \
    MESH_HIDDEN_ int m(MESH_QUALIFIER_##C struct tag *                                                                 \
                       MESH_PARAMETERS_(MESH_IN_PROTOTYPE_, MESH_IN_PROTOTYPE_, m, list)                               \
                       MESH_IF_LATER_##C(MESH_HANDLE_PARAMETER_, MESH_OUT_PARAMETER_)(m, R));                          \
    struct m##_frame_ { mesh_frame_ head; MESH_VALUES_(MESH_IN_FRAME_, m, list) };                                     \
    static const mesh_field m##_rows_[] MESH_UNUSED_ = {MESH_VALUES_(MESH_IN_ROWS_, m, list) {0}};                     \
    _Static_assert(sizeof text <= sizeof(((mesh_typed_method_ *)0)->name), text " is too long for a method's name");   \
    static mesh_method_slot_ m##_slot_ MESH_UNUSED_;                                                                   \
    static const mesh_typed_method_ m##_method_ MESH_UNUSED_ = {MESH_RESULT_(MESH_RESULT_ROW_, m, R)                   \
        .prefix = {104, sizeof m##_rows_ / sizeof(mesh_field), 119, sizeof text - 1}, .name = text,                    \
        .module = tag##_name_, .parameters = m##_rows_, .frame_size = sizeof(struct m##_frame_), .slot = &m##_slot_,   \
        .is_const = _Generic((MESH_QUALIFIER_##C int *)0, int *: false, const int *: true),                            \
        .is_later = MESH_IF_LATER_##C(true, false)};                                                                   \
    MESH_IF_LATER_##C(MESH_ANSWERER_, MESH_NOTHING_)(m, R)                                                             \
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
        const mesh_form_ *mesh_how_ MESH_VALUES_(MESH_OF_CALLER_, m, list) MESH_RESULT_(MESH_OUT_OF_CALLER_, m, R))    \
    {                                                                                                                  \
        struct m##_frame_ mesh_packed_ = {{&m##_method_, NULL, 0 MESH_VALUES_(MESH_IS_UNFIT_, m, list), 0}             \
            MESH_VALUES_(MESH_PACK_, m, list)};                                                                        \
        MESH_RESULT_(MESH_PACK_RESULT_, m, R)                                                                          \
        return mesh_how_ == NULL ? mesh_invoke_frame(mesh_node_, mesh_to_, mesh_reply_, &mesh_packed_.head)            \
            : mesh_invoke_form(mesh_node_, mesh_to_, mesh_reply_, &mesh_packed_.head, mesh_how_);                      \
    }                                                                                                                  \
    MESH_CALLED_AS_(m##_call_) MESH_USED_AS_(m##_error_)                                                               \
    typedef void (*m##_done_)(void *, int, const mesh_result * MESH_RESULT_(MESH_OF_CALLBACK_, m, R));                 \
    static inline MESH_UNUSED_ void m##_deliver_(void (*mesh_done_)(void), void *mesh_context_, int mesh_error_,       \
        const mesh_result *mesh_reply_, const void *mesh_result_ MESH_UNUSED_)                                         \
    {                                                                                                                  \
        ((m##_done_)mesh_done_)(mesh_context_, mesh_error_, mesh_reply_ MESH_RESULT_(MESH_TO_CALLBACK_, m, R));        \
    }                                                                                                                  \
    MESH_RARE_CALLER_(int, m##_async_, "the callback of " #m " returns void, and takes (void *, int, "                 \
                 "const mesh_result *) and then its result, unless that is void; it is " #R)                           \
        (mesh_node *mesh_node_, const mesh_request *mesh_to_, m##_done_ mesh_done_, void *mesh_context_,               \
        const mesh_form_ *mesh_how_, void *mesh_sent_)                                                                 \
    {                                                                                                                  \
        return mesh_invoke_async_(mesh_node_, mesh_to_, (void (*)(void))mesh_done_, mesh_context_, mesh_how_,          \
                                  mesh_sent_, m##_deliver_);                                                           \
    }

/* Its row in the module's methods, the function that calls it, and the statement that returns that. */
#define MESH_DESCRIBE_(tag, m) MESH_METHOD_(MESH_DESCRIBE_ONE_, tag, m)
#define MESH_DESCRIBE_ONE_(tag, m, text, ...)                                                                          \
    {.name = text, .typed = &m##_method_, .dispatcher = &tag##_dispatcher_},
#define MESH_SERVE_(tag, m) MESH_METHOD_(MESH_SERVE_ONE_, tag, m)
#define MESH_SERVE_ONE_(tag, m, text, R, list, C) MESH_SERVE_AS_##C(m, m(mesh_state_                                   \
    MESH_PARAMETERS_(MESH_UNPACK_, MESH_UNPACK_SELF_, m, list)                                                         \
    MESH_IF_LATER_##C(MESH_HANDLE_ARGUMENT_, MESH_OUT_ARGUMENT_)(m, R)))
#define MESH_SERVER_(m) static inline MESH_UNUSED_ int m##_serve_(mesh_process *mesh_self_ MESH_UNUSED_,               \
    void *mesh_state_, const char *mesh_arguments_ MESH_UNUSED_, void *__restrict mesh_result_ MESH_UNUSED_)
#define MESH_SERVE_AS_(m, ...) MESH_SERVER_(m) { return __VA_ARGS__; }
#define MESH_SERVE_AS_later MESH_SERVE_AS_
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

/* f(member) for the members of mesh_module that MESH_ACTOR passes on; a declaration of one; and its initializer. */
#define MESH_SETTINGS_(f)                                                                                              \
    f(handle_call) f(handle_cast) f(handle_info) f(terminate) f(conflict) f(idle_timeout_ms) f(max_mailbox) f(durable) \
    f(awake) f(key_ms) f(post_attempts) f(post_retry_ms) f(reminder_attempts) f(reminder_retry_ms) f(short_lived)      \
    f(presence) f(on_purpose) f(handle_returned) f(handle_leaving)
#define MESH_SETTING_(m) __typeof__(MESH_OF_(mesh_module, m)) m;
#define MESH_COPY_(m) .m = mesh_given_->m,

// clang-format on

__extension__ typedef __int128 mesh_integer_;

#endif

#endif
