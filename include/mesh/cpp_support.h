/* The library's part of mesh.hpp: describing mismatches, keeping unknown fields, frames, and refusals. Internal.
 *
 * They are in the library so that a program does not compile them again in each file. No C++ exception passes through
 * them. */
#ifndef MESH_CPP_SUPPORT_H
#define MESH_CPP_SUPPORT_H

#include <mesh/call.h>
#include <mesh/describe.h>
#include <mesh/process.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- Descriptions of mismatches. `why` may be NULL. Each function returns `error` ---- */

/* Inserts a problem, which begins with ": ", or a part of a path before the description. A path that is too long keeps
 * its inner end. */
MESH_API __attribute__((cold, format(printf, 3, 4))) int mesh_cpp_describe(mesh_reason *why, int error,
                                                                           const char *format, ...);

/* Like mesh_cpp_describe, with the beginning of the term at `at` between two texts. */
MESH_API __attribute__((cold)) int mesh_cpp_describe_term(mesh_reason *why, int error, const char *before,
                                                          const mesh_reader *at, const char *after);

/* Describes the term at `at` as not being of this kind, which may be empty, unless `why` has a description. */
MESH_API __attribute__((cold)) int mesh_cpp_mismatch(mesh_reason *why, int error, const mesh_reader *at,
                                                     const char *kind);

/* ---- Recursion ---- */

/* Returns MESH_OK if the caller's stack has room for another level of a codec, and for extra_bytes more. Otherwise it
 * returns MESH_ETOOBIG, and describes that in `why`, which may be NULL. A stack that is neither a handler's, a task's
 * nor a thread's always passes. */
MESH_API int mesh_cpp_check_stack(size_t extra_bytes, mesh_reason *why);

/* ---- Structs ---- */

/* A field of a struct with MESH_FIELDS. */
typedef struct mesh_cpp_field {
    const char *name;
    size_t name_len;
    int (*put)(mesh_buf *buf, const void *object); /* appends the value */
    int (*get)(mesh_reader *r, void *object, void *reading);
} mesh_cpp_field;

/* The fields of a struct. */
typedef struct mesh_cpp_layout {
    const mesh_cpp_field *fields;
    size_t count;               /* at most 64 */
    const char *const *dropped; /* the names of the dropped fields, followed by NULL */
} mesh_cpp_layout;

/* The fields of a term that a struct does not have. Both terms are owned maps, or empty. */
typedef struct mesh_cpp_rest {
    mesh_term unknown;
    mesh_term absent; /* the defaults of the known fields that the term lacked, if it had unknown ones */
} mesh_cpp_rest;

/* Skips a pair whose key is not a field. Unless the field is dropped, this is a mismatch if `refuse` is true.
 * saved: the term is saved data, in which the key __struct__ of an Elixir struct is a field like any other. */
MESH_API int mesh_cpp_skip_field(mesh_reader *r, const mesh_cpp_layout *of, bool saved, bool refuse, mesh_reason *why);

/* Sets *out to the unknown fields of the map at `at`, which has been read into `object`. The caller releases them. */
MESH_API int mesh_cpp_keep_fields(const mesh_reader *at, const mesh_cpp_layout *of, bool saved, const void *object,
                                  mesh_cpp_rest *out);

/* Appends the map of an object's fields and the unknown ones. A known field that was missing beside unknown ones may be
 * one that a newer version has converted. Its default would contradict the converted value, so it stays missing until
 * it changes. */
MESH_API int mesh_cpp_put_fields(mesh_buf *buf, const mesh_cpp_layout *of, const void *object,
                                 const mesh_cpp_rest *rest);

/* Handles the error of `field` in the map at offset `header`, whose fields go on until `end`. Removes the field and
 * returns MESH_OK if a state would otherwise be lost, and else returns the error. */
MESH_API int mesh_cpp_omit_field(mesh_buf *buf, size_t header, const mesh_cpp_field *field, const mesh_cpp_field *end,
                                 int error);

/* ---- Values of Elixir. MESH_ENOMATCH describes the problem in `why`, unless the term is of another kind ---- */

/* Advances to the key of the next element of a keyword list. */
MESH_API int mesh_cpp_enter_keyword(mesh_reader *r, mesh_reason *why);

/* Reads a keyword list, and replaces the content of out with the map of its pairs. */
MESH_API int mesh_cpp_read_keywords(mesh_reader *r, mesh_buf *out, mesh_reason *why);

/* Reads a MapSet, or if takes_bare is true also a set of :sets. Sets *members to the first of *count pairs, whose keys
 * are the elements. */
MESH_API int mesh_cpp_read_set(mesh_reader *r, bool takes_bare, mesh_reader *members, uint32_t *count);

/* Reads a DateTime, NaiveDateTime or Date if is_point is true, and otherwise a Time or Duration. Replaces the content
 * of out with {count, unit}. */
MESH_API int mesh_cpp_read_time(mesh_reader *r, bool is_point, mesh_buf *out, mesh_reason *why);

/* ---- Frames: see mesh/cpp/detail/frame.hpp. The numbers are part of the ABI ---- */

enum { MESH_CPP_FRAME_MESSAGE = 1, MESH_CPP_FRAME_RESULT, MESH_CPP_FRAME_CALL }; /* the tags */
enum { MESH_CPP_SIGNATURE_MAX_BYTES = 4096, MESH_CPP_NO_FRAME = INT32_MAX };

/* Returns the number of a method's type, which is not 0, or MESH_CPP_NO_FRAME if its messages must be terms.
 * types: its signature after the name, or NULL if it has none. */
MESH_API uint32_t mesh_cpp_frame_type(const char *name, size_t arity, const char *types);

/* Returns a frame as the argument of a function that sends a message on this node. Messages may share the buf's memory,
 * so it must not be written again. The result is empty if only the frame's term tells whether it is too large. */
MESH_API mesh_term mesh_cpp_frame_to_send(const mesh_node *node, const mesh_buf *frame);

/* Like mesh_cast or mesh_cast_wait, and mesh_call, for a request without a payload. They may change `message`, which is
 * a term or a frame of any size. A short reply that begins with the four bytes plain_head, unless that is 0, may
 * replace the message. mesh_cpp_call then returns MESH_CPP_PLAIN_REPLY, and the result is only fit to be released. */
enum { MESH_CPP_PLAIN_REPLY = -1 };
MESH_API int mesh_cpp_cast(mesh_node *node, const mesh_request *to, mesh_buf *message, bool waits);
MESH_API int mesh_cpp_call(mesh_node *node, const mesh_request *to, mesh_buf *message, uint32_t plain_head,
                           mesh_result *result);

/* Makes the calls concurrently, like mesh_invoke_all, and passes their outcomes to `take` in order. It must not
 * suspend, and borrows the result. Errors, after which `take` is not called: MESH_EBUSY (the count is too large). */
typedef void (*mesh_cpp_take_fn)(void *context, int error, const mesh_result *result);
MESH_API int mesh_cpp_call_all(mesh_node *node, const mesh_request *requests, size_t count, mesh_cpp_take_fn take,
                               void *context);

/* Appends the term of a frame. Errors: those of mesh_buf_reserve. */
MESH_API int mesh_cpp_put_frame_term(mesh_buf *buf, mesh_term frame);

/* Returns the term of the frame that self is handling, valid until the handler returns. Empty without memory. */
MESH_API mesh_term mesh_cpp_message_term(const mesh_process *self);

/* Like mesh_reply, for a call whose frame has the tag MESH_CPP_FRAME_CALL. The reply may share the memory of the
 * result. */
MESH_API int mesh_cpp_reply_with_frame(mesh_from call, const mesh_buf *result);

/* ---- Callers ---- */

/* Returns an equal name that lasts as long as the program, and that calls recognize by its address; or NULL if there is
 * no room for one. */
MESH_API const char *mesh_cpp_keep_name(const char *name);

/* In the place of an error: the result is void; it is any term or atom; it is a mesh_term of typed C, which unlike
 * those never holds {:error, reason}. */
enum { MESH_CPP_FOR_VOID = INT32_MIN, MESH_CPP_FOR_ANY, MESH_CPP_FOR_C_TERM };

/* Rules out most valid terms that are neither :error nor a tuple that begins with it. The header of an atom has two or
 * three bytes, so the fifth byte of that one is an r in every encoding. */
static inline bool mesh_cpp_may_be_error(mesh_term reply)
{
    enum { SMALL_TUPLE = 104, LARGE_TUPLE = 105 };
    const size_t atom_at = reply.data[0] == SMALL_TUPLE ? 2 : reply.data[0] == LARGE_TUPLE ? 5 : 0;
    return reply.len > atom_at + 4 && reply.data[atom_at + 4] == 'r';
}

/* Interprets the reply to a typed call, and sets *content to a view into it. Returns MESH_OK if that is to be read as
 * the result, MESH_EREFUSED if it is the reason of a refusal, and otherwise the error of a reply that does not fit.
 * misfit: the error of reading the whole reply as the result, or one of the constants above. */
MESH_API int mesh_cpp_open_reply(const mesh_result *reply, int misfit, mesh_term *content);

/* ---- Handlers. A result other than MESH_OK is for the handler to return ---- */

/* Replies {:error, reason} to a call, in which case self may be NULL. If call is NULL, fails the attempt of a saved
 * message, or logs any other message. A typed route also gets the HTTP status, unless that is 0. With self, it is the
 * refusal of the running method, and rolls back a durable step that has changed something. */
MESH_API int mesh_cpp_refuse_with_status(mesh_process *self, const mesh_from *call, int status, mesh_term reason);

/* Refuses, without a status, a message whose arguments have this problem, or that names no method if that is NULL. */
MESH_API int mesh_cpp_reject(mesh_process *self, const mesh_from *call, mesh_term message, const char *problem);

/* Sets the reason of a failure: {tag, detail}, or {tag, text} if detail is NULL, or detail alone if tag is NULL. The
 * text is cut at 1 KiB. Unlike mesh_crash, it asks for no crash, so a typed process fails only its message. */
MESH_API int mesh_cpp_crash(mesh_process *self, const char *tag, const mesh_term *detail, const char *text);

/* Adds the text of an exception to the log of the handler's failure, unless the library has explained that error. */
MESH_API int mesh_cpp_explain(mesh_process *self, int error, const char *text);

/* These report a failed snapshot or restore as a module with a field table does, with the name of the field. */
MESH_API int mesh_cpp_snapshot_failed(mesh_process *self, int error, const mesh_cpp_layout *of, const void *object);
MESH_API int mesh_cpp_restore_failed(mesh_process *self, int error, const mesh_reason *why);

/* Logs that a value would change when it is read back. Returns false outside a process, where there is no log. */
MESH_API bool mesh_cpp_warn(const char *problem);

/* Logs the exception of a task that nobody has taken, or prints it to standard error if the node has stopped. */
MESH_API void mesh_cpp_task_failed(mesh_node *node, const char *reason);

/* ---- Timers ---- */

/* The two halves of mesh_send_after, or of mesh_send_every if `repeats` is set. The first sets the timer, and the
 * second takes its handle. If that is refused, with MESH_ECONTEXT, the timer is cancelled. */
MESH_API int mesh_cpp_start_timer(mesh_node *node, uint64_t ms, bool repeats, const mesh_pid *pid, mesh_term message,
                                  mesh_timer *timer);
MESH_API int mesh_cpp_take_timer(mesh_node *node, mesh_timer timer);

/* ---- Typed tables. These functions also have the errors of mesh/table.h ---- */

/* The types with which a table is opened. The library identifies them by this constant's address. */
typedef struct mesh_cpp_row_types {
    const mesh_shape *key, *value;
    bool (*has_encoding)(mesh_term key); /* whether a saved key is encoded like those of this type */
} mesh_cpp_row_types;

/* The accesses that depend on a table's types. The numbers are part of the ABI. */
enum mesh_cpp_access {
    MESH_CPP_DECODE = 1, /* the decoding of a row that was found */
    MESH_CPP_SEARCH = 2, /* a lookup that has found nothing, or a scan with a bound */
    MESH_CPP_PUT = 4,
    MESH_CPP_ERASE = 8,
    MESH_CPP_ERASE_RANGE = 16
};

/* Returns MESH_ENOMATCH, and sets `why`, if an access would misread the table or mix two encodings in it. The first
 * call for a read may suspend; a write may instead be checked when its step is saved. key: that of the access, or one
 * of its bounds. */
MESH_API int mesh_cpp_table_admit(mesh_process *self, const char *table, const mesh_cpp_row_types *types,
                                  enum mesh_cpp_access access, mesh_bytes key, mesh_reason *why);

/* Like mesh_table_put in the running process. MESH_ENOMATCH: MESH_CPP_PUT must be admitted first. */
MESH_API int mesh_cpp_table_put(const char *table, const mesh_cpp_row_types *types, mesh_bytes key, mesh_term value);

/* ---- Live clients ---- */

enum { MESH_CPP_JOIN, MESH_CPP_EVENT, MESH_CPP_REQUEST };
enum { MESH_CPP_ACCEPTS = INT32_MIN }; /* a special value that is passed in place of an HTTP status */

/* A call of a live client. Its terms point into the message. */
typedef struct mesh_cpp_client_call {
    int kind;
    mesh_bytes name; /* the name of the call; "join" for a join */
    mesh_term who, payload;
} mesh_cpp_client_call;

/* These return whether a message is a client's call, and whether it is {:left, client}. */
MESH_API bool mesh_cpp_read_client_call(mesh_term message, mesh_cpp_client_call *out);
MESH_API bool mesh_cpp_is_left(mesh_term message);

/* Replaces the content of out with the tuple of a method's arguments, which it reads from a payload as a typed route
 * would. Errors: MESH_ENOMATCH, which sets `why`; MESH_ENOMEM. */
MESH_API int mesh_cpp_convert_payload(const mesh_shape *method, mesh_term payload, mesh_buf *out, mesh_reason *why);

/* Returns whether a payload is {"value": x}. If so, sets *value to a view of x. */
MESH_API bool mesh_cpp_unwrap_payload(mesh_term payload, mesh_term *value);

/* Replies {:ok, value} for MESH_CPP_ACCEPTS, and otherwise with a refusal; status 0 names none. An empty value is nil.
 * self and call may be NULL. With self, a refusal may roll back, as in mesh_cpp_refuse_with_status. */
MESH_API int mesh_cpp_reply_to_client(mesh_process *self, const mesh_from *call, int status, mesh_term value);

/* Like mesh_cpp_reject, for a client's call. */
MESH_API int mesh_cpp_reject_client(mesh_process *self, const mesh_from *call, const char *problem);

#ifdef __cplusplus
}
#endif

#endif
