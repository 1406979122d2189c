/* Fuzz driver for the erpc fast path, which bypasses the OTP services. Any packet body must be rejected, passed to the
 * services, or parsed as they would parse it. Shared by the fuzz target and the truncation and mutation test. */
#ifndef TESTS_FUZZ_ERPC_H
#define TESTS_FUZZ_ERPC_H

#include <stdlib.h>
#include <string.h>

#include "net/otp/erpc.h"
#include "net/otp/spawn.h"
#include "node/admin/arguments.h"

enum erpc_fate { ERPC_REFUSED, ERPC_LEFT, ERPC_CALL, ERPC_REQUEST };

static void erpc_must(bool ok)
{
    if (!ok)
        abort();
}

static bool erpc_same(mesh_bytes a, mesh_bytes b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}

static bool erpc_same_term(mesh_term a, mesh_term b)
{
    return a.data == b.data && a.len == b.len;
}

/* Checks a name from the fast path against the atom that the general pattern has read. */
static void erpc_check_name(mesh_bytes atom, const struct name_argument *name)
{
    const size_t len = strlen(name->text), before = atom.len - len;
    erpc_must(len > 0 && len <= atom.len && memcmp((const char *)atom.data + before, name->text, len) == 0);
    erpc_must(before == 0 || (before == 7 && memcmp(atom.data, "Elixir.", 7) == 0));
}

/* Checks that the fast path has read a request to a process as the general pattern does. */
static void erpc_check_request(mesh_term args, const struct owner_arguments *a)
{
    mesh_bytes id, module, capability;
    mesh_term payload, init_arg = {NULL, 0, NULL};
    int rc = mesh_match(args, "[~b, ~t, ~a, ~a]", &id, &payload, &module, &capability);
    if (rc != MESH_OK)
        rc = mesh_match(args, "[~b, ~t, ~a, ~a, ~t]", &id, &payload, &module, &capability, &init_arg);
    erpc_must(rc == MESH_OK && erpc_same(id, a->id) && erpc_same_term(payload, a->payload) &&
              erpc_same_term(init_arg, a->init_arg));
    erpc_check_name(module, &a->module);
    erpc_check_name(capability, &a->capability);
}

/* Checks that the fast path has read a call as spawn.c does. */
static void erpc_check_call(const struct control *c, const struct erpc_call *call)
{
    mesh_term res = {NULL, 0, NULL}, args, option;
    mesh_bytes module, function;
    int rc = call->cast ? mesh_match(c->message, "[~a, ~a, ~t]", &module, &function, &args)
                        : mesh_match(c->message, "[~t, ~a, ~a, ~t]", &res, &module, &function, &args);
    erpc_must(rc == MESH_OK && erpc_same_term(res, call->res) && erpc_same_term(args, call->args) &&
              erpc_same(module, call->module) && erpc_same(function, call->function));
    erpc_must(call->cast ? mesh_match(c->options, "[]") == MESH_OK
                         : mesh_match(c->options, "[~t]", &option) == MESH_OK);
    erpc_must(call->cast || mesh_match(option, ":monitor") == MESH_OK);
    mesh_reader r = mesh_reader_of(args);
    uint32_t n;
    erpc_must(mesh_read_list(&r, &n) == MESH_OK && n == call->arity);
    while (n-- > 0)
        erpc_must(mesh_read_skip(&r) == MESH_OK);
    erpc_must(mesh_read_empty(&r) == MESH_OK);
}

static enum erpc_fate erpc_check(mesh_bytes body, mesh_bytes peer)
{
    struct control c;
    struct erpc_call call;
    struct owner_arguments request;
    if (control_read(body, peer, NULL, &c) != REFUSAL_NONE)
        return ERPC_REFUSED;
    if (!erpc_read(&c, &call))
        return ERPC_LEFT;
    erpc_check_call(&c, &call);
    if (!arguments_owner(call.args, &request))
        return ERPC_CALL;
    erpc_check_request(call.args, &request);
    return ERPC_REQUEST;
}

#endif
