/* Calls and messages to the methods of typed actors in C, which the compiler checks. mesh/actor.h includes this header.
 * In C++ it is empty. */
#ifndef MESH_INVOKE_H
#define MESH_INVOKE_H

#include <mesh/detail/macros.h>

#ifndef __cplusplus

#pragma GCC system_header /* keeps the steps of the macros out of gcc's messages */
// clang-format off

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

/* ---- The rest is internal ---- */

/* The macros that take a pattern expand its arguments several times, and would repeat each error. So mesh_message pads
 * its count with a name that MESH_PICK_ (mesh/pattern.h) then selects, and that passes the arguments on as they are.
 * Without parentheses, that name is a constant. */
#define MESH_READY_(f, ...) f##READY_(__VA_ARGS__)
enum { MESH_READY_ };
#define MESH_ARG_READY_(...) __VA_ARGS__
#define MESH_FORMAT_READY_(function, n, types, spare, leading, ...) function(NULL, MESH_LIST_ leading, __VA_ARGS__)
#define MESH_PADDING_ MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_,       \
    MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_, MESH_READY_

// clang-format on

/* The function behind mesh_invoke. */
MESH_API int mesh_invoke_frame(mesh_node *node, const mesh_request *to, mesh_result *reply, mesh_frame_ *frame);

#endif

#endif
