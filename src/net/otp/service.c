/* Message encoding and parsing shared by the OTP services. */
#include "net/otp/service.h"

#include <ctype.h>

#include "base/term/head.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "net/distribution/codec/frame.h"

mesh_pid service_pid(const struct service *s, uint64_t number)
{
    mesh_pid pid = {.number = number, .creation = s->creation};
    memcpy(pid.node, s->self, sizeof s->self);
    return pid;
}

int service_put_pid(const struct service *s, mesh_buf *buf, uint64_t number)
{
    const mesh_pid pid = service_pid(s, number);
    return mesh_put_pid(buf, &pid);
}

enum mesh_type service_type(mesh_term term)
{
    const mesh_reader r = mesh_reader_of(term);
    return mesh_read_type(&r);
}

bool service_is_own(const struct service *s, mesh_term term, uint64_t *number)
{
    mesh_reader r = mesh_reader_of(term);
    mesh_pid pid;
    if (mesh_read_pid(&r, &pid) != MESH_OK || pid.creation != s->creation || strcmp(pid.node, s->self) != 0)
        return false;
    *number = pid.number;
    return true;
}

bool service_list_length(mesh_term list, uint32_t *count)
{
    mesh_reader r = mesh_reader_of(list);
    uint32_t n;
    if (mesh_read_list(&r, &n) != MESH_OK)
        return false;
    for (uint32_t i = 0; i < n; i++)
        if (mesh_read_skip(&r) != MESH_OK)
            return false;
    *count = n;
    return mesh_read_empty(&r) == MESH_OK;
}

mesh_bytes service_node(mesh_term term)
{
    const mesh_bytes none = {NULL, 0};
    struct head h, node;
    const uint8_t *end = term.data + term.len;
    if (term.len == 0 || head_read(term.data, end, &h) != MESH_OK)
        return none;
    if ((h.type != MESH_TYPE_PID && h.type != MESH_TYPE_REF) || head_read(h.data, h.next, &node) != MESH_OK)
        return none;
    return (mesh_bytes){node.data, node.count};
}

void service_emit(const struct service *s, mesh_bytes peer, int built, const struct control *message)
{
    if (built == MESH_OK)
        s->actions->send(s->context, peer, message);
    else
        s->actions->disconnect(s->context, peer);
}

static void service_send_term(const struct service *s, mesh_bytes peer, uint64_t from, mesh_term to, int built,
                              mesh_bytes head, mesh_term message)
{
    LOCAL_BUF(pid);
    struct control c = {.kind = CONTROL_SEND, .to = to};
    if (service_type(to) == MESH_TYPE_ATOM)
        c.kind = CONTROL_SEND_NAME;
    else if (service_type(to) == MESH_TYPE_REF)
        c.kind = CONTROL_SEND_ALIAS;
    if (built == MESH_OK)
        built = service_put_pid(s, &pid, from);
    c.from = mesh_buf_term(&pid);
    c.head = head;
    c.message = message;
    service_emit(s, peer, built, &c);
}

void service_send(const struct service *s, mesh_bytes peer, uint64_t from, mesh_term to, int built,
                  const mesh_buf *message)
{
    service_send_term(s, peer, from, to, built, (mesh_bytes){NULL, 0}, mesh_buf_term(message));
}

void service_send_name(const struct service *s, mesh_bytes peer, uint64_t from, const char *name, int built,
                       const mesh_buf *message)
{
    LOCAL_BUF(atom);
    if (built == MESH_OK)
        built = mesh_put_atom(&atom, mesh_str(name));
    service_send(s, peer, from, mesh_buf_term(&atom), built, message);
}

static bool service_is_from_pid(int matched, const struct service_call *call, struct service_call *out)
{
    if (matched != MESH_OK || service_type(call->from) != MESH_TYPE_PID)
        return false;
    *out = *call;
    return true;
}

bool service_is_call(mesh_term message, struct service_call *out)
{
    struct service_call call;
    int rc = mesh_match(message, "{:\"$gen_call\", {~t, ~t}, ~t}", &call.from, &call.tag, &call.request);
    call.request.owner = message.owner;
    return service_is_from_pid(rc, &call, out);
}

bool service_is_system(mesh_term message, struct service_call *out)
{
    struct service_call call;
    int rc = mesh_match(message, "{:system, {~t, ~t}, ~t}", &call.from, &call.tag, &call.request);
    return service_is_from_pid(rc, &call, out);
}

/* Returns the alias in the call's tag, or an empty term. */
static mesh_term service_alias_of(const struct service_call *call)
{
    mesh_term alias = {NULL, 0, NULL};
    if ((mesh_match(call->tag, "[:alias | ~t]", &alias) == MESH_OK ||
         mesh_match(call->tag, "[[:alias | ~t] | _]", &alias) == MESH_OK) &&
        service_type(alias) == MESH_TYPE_REF)
        return alias;
    mesh_term_release(&alias);
    return (mesh_term){NULL, 0, NULL};
}

static mesh_term service_reply_to(const struct service_call *call)
{
    const mesh_term alias = service_alias_of(call);
    return alias.len > 0 ? alias : call->from;
}

mesh_term service_monitor_ref(const struct service_call *call)
{
    return service_type(call->tag) == MESH_TYPE_REF ? call->tag : service_alias_of(call);
}

void service_reply(const struct service *s, mesh_bytes peer, uint64_t from, const struct service_call *call, int built,
                   const mesh_buf *value)
{
    LOCAL_BUF(message);
    if (built == MESH_OK)
        built = mesh_build(&message, "{~t, ~t}", call->tag, mesh_buf_term(value));
    service_send(s, peer, from, service_reply_to(call), built, &message);
}

/* A large value is not copied: the start of {Tag, Value} and the value are sent as two parts. A reply to a local
 * process must be one term, so it is always copied. */
void service_reply_term(const struct service *s, mesh_bytes peer, uint64_t from, const struct service_call *call,
                        mesh_term value)
{
    LOCAL_BUF(message);
    if (value.len < FRAME_PIECE_BYTES || bytes_equal(peer, service_self(s))) {
        const int built = mesh_build(&message, "{~t, ~t}", call->tag, value);
        service_send_term(s, peer, from, service_reply_to(call), built, (mesh_bytes){NULL, 0}, mesh_buf_term(&message));
    } else {
        int built = mesh_put_tuple(&message, 2);
        built = built ? built : mesh_put_term(&message, call->tag);
        service_send_term(s, peer, from, service_reply_to(call), built, mesh_buf_bytes(&message), value);
    }
}

void service_noproc(const struct service *s, mesh_bytes peer, const struct control *request)
{
    LOCAL_BUF(reason);
    int built = mesh_put_atom(&reason, mesh_str("noproc"));
    const struct control c = {.kind = request->kind == CONTROL_MONITOR ? CONTROL_DOWN : CONTROL_EXIT,
                              .from = request->to,
                              .to = request->from,
                              .ref = request->ref,
                              .message = mesh_buf_term(&reason)};
    service_emit(s, peer, built, &c);
}

mesh_bytes service_error(int error, char name[SERVICE_ERROR_SIZE])
{
    if (error == MESH_EMOVED) /* this error is internal to C nodes, so report it as a missing capability */
        error = MESH_ENOCAPABILITY;
    const char *text = mesh_error_name(error) + strlen("MESH_E");
    size_t len = 0;
    for (; text[len] != '\0' && len < SERVICE_ERROR_SIZE - 1; len++)
        name[len] = (char)tolower((unsigned char)text[len]);
    return (mesh_bytes){name, len};
}
