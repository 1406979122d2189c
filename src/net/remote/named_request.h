/* Parsing and encoding of the requests that BEAM nodes and hidden nodes send to the registered name `mesh`:
 *
 *      {call | cast, Capability, Module, Id, Payload [, InitArg [, Options]]}
 *      {join, Ref, Capability, Module, Id, Params [, Options]}
 *      {push, Ref, Name, Payload [, Options]}
 *      {leave, Ref}
 *
 * Options is a keyword list or a map. An option with the value nil is absent.
 *
 *      key            call               an idempotency key: a binary
 *      timeout        call, join, push   milliseconds, or `infinity`
 *      traceparent    call, cast         a W3C traceparent header; a malformed one is ignored, as the standard requires
 *      as, claims     call, join         the client's subject, in UTF-8; a map
 *      init_arg       join               any term
 *
 * The functions are pure. */
#ifndef NET_REMOTE_NAMED_REQUEST_H
#define NET_REMOTE_NAMED_REQUEST_H

#include <mesh/endpoint.h>
#include <mesh/trace.h>

enum named_op { NAMED_CALL, NAMED_CAST, NAMED_JOIN, NAMED_PUSH, NAMED_LEAVE, NAMED_OPS };

/* A parsed request. Its terms and bytes are views of the input, and it must not be moved. */
struct named_request {
    enum named_op op;
    char module[MESH_NAME_SIZE], capability[MESH_NAME_SIZE];
    mesh_request request;    /* the target and the payload; a push sets only the payload and the timeout */
    mesh_term ref;           /* the reference that identifies the join, in a join, a push or a leave */
    mesh_bytes name;         /* the event name of a push */
    mesh_identity who;       /* the options `as` and `claims`; an absent one has NULL data */
    mesh_bytes key;          /* the idempotency key; its data is NULL if there is none */
    const mesh_trace *trace; /* points to trace_space, or is NULL without a trace */
    mesh_trace trace_space;
    mesh_term bad_option; /* after MESH_EINVAL: the name of the unknown or invalid option */

    /* A request without Options may have put them in the place of InitArg by mistake. */
    mesh_bytes misplaced;  /* the name of an option that was found in InitArg, or empty */
    bool is_misplaced_key; /* a call's InitArg contains only options, including a valid idempotency key */
};

/* Parses a request to `mesh`. Errors: MESH_ENOMATCH (it is malformed), MESH_EBADID, MESH_EBADNAME, MESH_EINVAL. */
int named_request_parse(mesh_term term, struct named_request *parsed);

/* Appends a call or a cast, with its key, timeout and trace. Errors: MESH_ENOMEM. */
int named_request_put(mesh_buf *out, const struct named_request *request);

/* Returns the outcome in the reply to a call, or MESH_ELOST if it is unknown. Sets *value to a view of the process's
 * reply or of the error's reason, if there is one, and after MESH_OK also *pid. */
int named_request_read_reply(mesh_term reply, mesh_pid *pid, mesh_term *value);

/* Whether a call is made on behalf of a client. */
static inline bool named_request_has_client(const struct named_request *parsed)
{
    return parsed->who.subject.data != NULL || parsed->who.claims.data != NULL;
}

/* Splits the payload of a client's call, which is Name or {Name, Argument…}. Appends the arguments as a client would
 * send them: an empty map for none, the argument itself for one, and a list for several. Errors: MESH_ENOMATCH,
 * MESH_EBADNAME, MESH_ENOMEM. */
int named_request_split_method(mesh_term payload, mesh_bytes *name, mesh_buf *argument);

#endif
