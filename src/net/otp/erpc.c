/* Fast path for the usual encoding of erpc and rpc requests (spawn.c handles the other forms and the replies):
 *
 *    call    29 {ReqId, From, Leader, {erpc, execute_call, 4}, [monitor]}    [Res, M, F, Args]
 *    cast    29 {ReqId, From, Leader, {erpc, execute_cast, 3}, []}           [M, F, Args]
 *
 * Parses a request without decoding its arguments, and encodes the outcome. Spawn options are compared as bytes,
 * because a BEAM always encodes them the same way. */
#include "net/otp/erpc.h"

#include "base/util/bytes.h"
#include "net/otp/spawn.h"

static bool erpc_read_call(mesh_term message, struct erpc_call *c)
{
    mesh_reader r = mesh_reader_of(message);
    uint32_t count;
    if (mesh_read_list(&r, &count) != MESH_OK || count != (c->cast ? 3 : 4))
        return false;
    if (!c->cast && mesh_read_term(&r, &c->res) != MESH_OK)
        return false;
    return mesh_read_atom(&r, &c->module) == MESH_OK && mesh_read_atom(&r, &c->function) == MESH_OK &&
           mesh_read_term(&r, &c->args) == MESH_OK && mesh_read_empty(&r) == MESH_OK &&
           service_list_length(c->args, &c->arity);
}

bool erpc_read(const struct control *request, struct erpc_call *out)
{
    static const char monitor[] = "\154\0\0\0\1\167\7monitor\152"; /* the encoding of [monitor] */
    static const char none[] = "\152";
    struct erpc_call c = {.cast = request->arity == 3};
    if (request->kind != CONTROL_SPAWN || !bytes_equal(request->module, mesh_str("erpc")))
        return false;
    const mesh_bytes options = {request->options.data, request->options.len};
    const bool known = c.cast ? bytes_equal_text(request->function, "execute_cast") &&
                                    bytes_equal(options, (mesh_bytes){none, sizeof none - 1})
                              : request->arity == 4 && bytes_equal_text(request->function, "execute_call") &&
                                    bytes_equal(options, (mesh_bytes){monitor, sizeof monitor - 1});
    if (!known || !erpc_read_call(request->message, &c))
        return false;
    *out = c;
    return true;
}

int erpc_encode_outcome(mesh_buf *out, mesh_term res, enum spawn_outcome outcome, mesh_term result, mesh_term stack)
{
    switch (outcome) {
    case SPAWN_RETURN:
        return mesh_build(out, "{~t, :return, ~t}", res, result);
    case SPAWN_THROW:
        return mesh_build(out, "{~t, :throw, ~t}", res, result);
    case SPAWN_EXIT:
        return mesh_build(out, "{~t, :exit, ~t}", res, result);
    default:
        return mesh_build(out, "{~t, :error, ~t, ~t}", res, result, stack);
    }
}
