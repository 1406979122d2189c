/* Calls and messages to the methods of typed actors in C. mesh/actor.h includes this header. In C++ it is empty.
 *
 * Each form of call in mesh/call.h has a typed one here. The compiler checks the arguments and the type of the result,
 * and warns if the error is ignored, unless the call is cast to void. A refusal is MESH_EREFUSED in every form.
 *
 * The forms that do not wait take no pointer for their result, since what it points to might end or move first. */
#ifndef MESH_INVOKE_H
#define MESH_INVOKE_H

#include <mesh/detail/macros.h>

#ifndef __cplusplus

/* How one call of mesh_invoke_all has ended. */
typedef struct mesh_invoke_outcome {
    int error;        /* as from mesh_invoke */
    mesh_term reason; /* the reason of a refusal or an error (see mesh_result); otherwise nil */
} mesh_invoke_outcome;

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
 * integer does not fit its parameter, or the request names another module). */
#define mesh_invoke(node, to, reply, method, ...)                                                                      \
    MESH_USED_(method)(__extension__({                                                                                 \
        MESH_APPLY_(MESH_CHECK_, (mesh_check_, MESH_IS_WHOLE_(#to),                                                    \
            "mesh_invoke(..., " #__VA_ARGS__ "): put parentheses around the compound literal"))                        \
        MESH_STRICT_ const int mesh_invoked_ = MESH_APPLY_(MESH_NAME_, (method, _call_))(node, to, reply,              \
            (const mesh_form_ *)0, ##__VA_ARGS__); MESH_LAX_                                                           \
        mesh_invoked_; /* an invalid call as the last statement would cause a second error */                          \
    }))

/* int mesh_invoke_once(mesh_node *node, const mesh_request *to, mesh_bytes key, mesh_result *reply, method, argument…,
 *                      result *out)
 * Like mesh_invoke, with an idempotency key: a durable process runs the method once, and repeats get the same result.
 * Errors: those of mesh_invoke and mesh_call_once. */
#define mesh_invoke_once(node, to, key, reply, method, ...)                                                            \
    MESH_USED_(method)(__extension__({                                                                                 \
        MESH_APPLY_(MESH_CHECK_, (mesh_check_, MESH_IS_WHOLE_(#to #key),                                               \
            "mesh_invoke_once(..., " #__VA_ARGS__ "): put parentheses around the compound literal"))                   \
        MESH_STRICT_ const int mesh_invoked_ = MESH_APPLY_(MESH_NAME_, (method, _call_))(node, to, reply,              \
            mesh_with_key_(key).form, ##__VA_ARGS__); MESH_LAX_                                                        \
        mesh_invoked_;                                                                                                 \
    }))

/* int mesh_invoke_all(mesh_node *node, const mesh_request *to, size_t count, mesh_invoke_outcome *outcomes,
 *                     mesh_result *reply, method, argument…, result *out)
 * Calls a method with the same arguments on `count` processes concurrently, and waits until every call has ended. All
 * timeouts begin together. A handler or task is suspended on its own stack, whatever the count.
 * to: an array of `count` requests, which may differ in any member.
 * out: an array of `count` results, or NULL; absent if the result is void. That of a failed call gets the default of
 * its type, such as 0 or "". Strings and lists last as those of mesh_invoke.
 * outcomes: an array of `count` elements, or NULL. The reasons last as the strings do, so on a plain thread they are
 * nil without a reply.
 * reply: may be NULL. One reply keeps the memory of all calls. Its value is the reason of the returned error, or nil.
 * Errors: that of the first request in the array that has failed, as from mesh_invoke; the others may have succeeded.
 * MESH_EBUSY, with nothing written to the arrays, if `count` exceeds 4,194,304. */
#define mesh_invoke_all(node, to, count, outcomes, reply, method, ...)                                                 \
    MESH_USED_(method)(__extension__({                                                                                 \
        MESH_APPLY_(MESH_CHECK_, (mesh_check_, MESH_IS_WHOLE_(#to),                                                    \
            "mesh_invoke_all(..., " #__VA_ARGS__ "): put parentheses around the compound literal"))                    \
        MESH_STRICT_ const mesh_form_ mesh_all_ = {.kind_ = MESH_FORM_ALL_, .count_ = count, .outcomes_ = outcomes};   \
        const int mesh_invoked_ = MESH_APPLY_(MESH_NAME_, (method, _call_))(node, to, reply, &mesh_all_,               \
            ##__VA_ARGS__); MESH_LAX_                                                                                  \
        mesh_invoked_;                                                                                                 \
    }))

/* int mesh_invoke_async(mesh_node *node, const mesh_request *to, done, void *context, method, argument…)
 * Calls a method without waiting, like mesh_call_async, whose rules apply to the callback. That has this type, without
 * the last parameter if the result is void:
 *
 *     void done(void *context, int error, const mesh_result *reply, result value);
 *
 * error is as from mesh_invoke. After an error, reply->value is the reason, and `value` has the default of its type.
 * Otherwise reply->value is nil. The reply, and the strings and lists of the result, last until `done` returns.
 * Errors, after which `done` is not called: those of mesh_call_async; MESH_EINVAL also as for mesh_invoke. */
#define mesh_invoke_async(node, to, done, context, method, ...)                                                        \
    MESH_USED_(method)(__extension__({                                                                                 \
        MESH_APPLY_(MESH_CHECK_, (mesh_check_, MESH_IS_WHOLE_(#to),                                                    \
            "mesh_invoke_async(..., " #__VA_ARGS__ "): put parentheses around the compound literal"))                  \
        MESH_STRICT_ const int mesh_invoked_ = MESH_APPLY_(MESH_NAME_, (method, _async_))(node, to, done, context,     \
            (const mesh_form_ *)0,                                                                                     \
            MESH_APPLY_(MESH_NAME_, (method, _message_))((mesh_node *)0, ##__VA_ARGS__).frame); MESH_LAX_              \
        mesh_invoked_;                                                                                                 \
    }))

/* int mesh_invoke_once_async(mesh_node *node, const mesh_request *to, mesh_bytes key, done, void *context, method,
 *                            argument…)
 * Like mesh_invoke_async, with the idempotency key of mesh_invoke_once.
 * Errors: those of mesh_invoke_async and mesh_call_once_async. */
#define mesh_invoke_once_async(node, to, key, done, context, method, ...)                                              \
    MESH_USED_(method)(__extension__({                                                                                 \
        MESH_APPLY_(MESH_CHECK_, (mesh_check_, MESH_IS_WHOLE_(#to #key),                                               \
            "mesh_invoke_once_async(..., " #__VA_ARGS__ "): put parentheses around the compound literal"))             \
        MESH_STRICT_ const int mesh_invoked_ = MESH_APPLY_(MESH_NAME_, (method, _async_))(node, to, done, context,     \
            mesh_with_key_(key).form,                                                                                  \
            MESH_APPLY_(MESH_NAME_, (method, _message_))((mesh_node *)0, ##__VA_ARGS__).frame); MESH_LAX_              \
        mesh_invoked_;                                                                                                 \
    }))

/* int mesh_invoke_queued(mesh_node *node, const mesh_request *to, mesh_queue *queue, void *tag, method, argument…)
 * Calls a method without waiting, like mesh_call_queued. The completion's error is as from mesh_invoke, and its
 * result.value is the reason of that error, or nil. Read the method's result with mesh_invoke_result.
 * Errors, after which no completion is queued: those of mesh_call_queued; MESH_EINVAL also as for mesh_invoke. */
#define mesh_invoke_queued(node, to, queue, tag, method, ...)                                                          \
    MESH_USED_(method)(__extension__({                                                                                 \
        MESH_APPLY_(MESH_CHECK_, (mesh_check_, MESH_IS_WHOLE_(#to),                                                    \
            "mesh_invoke_queued(..., " #__VA_ARGS__ "): put parentheses around the compound literal"))                 \
        MESH_STRICT_ const int mesh_invoked_ = mesh_invoke_queued_(node, to, queue, tag,                               \
            MESH_APPLY_(MESH_NAME_, (method, _message_))((mesh_node *)0, ##__VA_ARGS__).frame); MESH_LAX_              \
        mesh_invoked_;                                                                                                 \
    }))

/* int mesh_invoke_result(const mesh_completion *completion, method, result *out)
 * Reads the result of a completion of mesh_invoke_queued, for a method whose result is not void. Its strings and lists
 * last until completion->result is released. Any thread may call it.
 * Errors, which leave *out unchanged: that of the completion; MESH_EINVAL if an argument is NULL, or the completion has
 * been released, or is not that of this method. */
#define mesh_invoke_result(completion, method, out)                                                                    \
    MESH_USED_(method)(__extension__({                                                                                 \
        MESH_STRICT_ __typeof__ MESH_APPLY_(MESH_NAME_, (method, _result_)) *const mesh_out_ = out;                    \
        const int mesh_invoked_ = mesh_invoke_completed(completion, &method##_method_, mesh_out_); MESH_LAX_           \
        mesh_invoked_;                                                                                                 \
    }))

/* mesh_message(method, argument…) takes the place of the pattern and its arguments in mesh_castf, mesh_postf,
 * mesh_remindf, mesh_send_afterf, mesh_build and the like. The request may omit its module. It expands to the pattern
 * "~m", an array of one argument, and the count 1. */
#define mesh_message(method, ...)                                                                                      \
    "~m", &(mesh_arg){.type = MESH_ARG_MESSAGE, .as.from = __extension__({                                             \
        MESH_ARG_STRICT_ MESH_YIELD_ MESH_APPLY_(MESH_NAME_, (method, _message_))((mesh_node *)0, ##__VA_ARGS__);      \
        MESH_ARG_LAX_ MESH_YIELDED_ }).frame}, (size_t[]){1, MESH_PADDING_}[0]

/* ---- The rest is internal ---- */

/* Whether the text of an argument is whole, and not the part of a compound literal before its first comma. */
#define MESH_IS_WHOLE_(text) !MESH_FOLD_(__builtin_strchr(text, '{') && !__builtin_strchr(text, '}'))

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

/* Calls a method's callback by its real type. Internal. */
typedef void (*mesh_deliver_fn_)(void (*done)(void), void *context, int error, const mesh_result *reply,
                                 const void *result);

/* The form of a typed call, and its extra arguments. The numbers and the layout are part of the ABI. Internal. */
typedef struct mesh_form_ {
    enum { MESH_FORM_WAITS_, MESH_FORM_ALL_, MESH_FORM_ASYNC_, MESH_FORM_QUEUED_ } kind_;
    bool has_key_;
    mesh_bytes key_;
    size_t count_;
    mesh_invoke_outcome *outcomes_;
    mesh_queue *queue_;
    void *context_; /* the callback's context, or the completion's tag */
    void (*done_)(void);
    mesh_deliver_fn_ deliver_;
} mesh_form_;

/* The functions behind mesh_invoke, its other forms, and mesh_invoke_result. Only a form that waits changes its
 * frame. */
MESH_API int mesh_invoke_frame(mesh_node *node, const mesh_request *to, mesh_result *reply, mesh_frame_ *frame);
MESH_API int mesh_invoke_form(mesh_node *node, const mesh_request *to, mesh_result *reply, mesh_frame_ *frame,
                              const mesh_form_ *form);
MESH_API int mesh_invoke_completed(const mesh_completion *completion, const mesh_typed_method_ *method, void *out);

/* These check the types of the macros' arguments. Internal. */
struct mesh_keyed_ {
    mesh_form_ form[1];
};

static inline struct mesh_keyed_ mesh_with_key_(mesh_bytes key)
{
    return (struct mesh_keyed_){{{.kind_ = MESH_FORM_WAITS_, .has_key_ = true, .key_ = key}}};
}

static inline int mesh_invoke_queued_(mesh_node *node, const mesh_request *to, mesh_queue *queue, void *tag,
                                      void *frame)
{
    return mesh_invoke_form(node, to, NULL, frame,
                            &(mesh_form_){.kind_ = MESH_FORM_QUEUED_, .queue_ = queue, .context_ = tag});
}

/* keyed: the form of mesh_with_key_, or NULL. Internal. */
static inline int mesh_invoke_async_(mesh_node *node, const mesh_request *to, void (*done)(void), void *context,
                                     const mesh_form_ *keyed, void *frame, mesh_deliver_fn_ deliver)
{
    mesh_form_ form = keyed != NULL ? *keyed : (mesh_form_){.has_key_ = false};
    form.kind_ = MESH_FORM_ASYNC_;
    form.done_ = done;
    form.context_ = context;
    form.deliver_ = deliver;
    return mesh_invoke_form(node, to, NULL, frame, &form);
}

#endif

#endif
