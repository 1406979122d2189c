/* Recognises the terms that typed actors get from live clients, in C and C++ (mesh/cpp_support.h). Any thread. */
#include <mesh/cpp_support.h>
#include <mesh/pattern.h>

#include "actor/live/clients.h"

bool mesh_cpp_read_client_call(mesh_term message, mesh_cpp_client_call *out)
{
    mesh_client ignored;
    mesh_reader r;
    const bool is_event = clients_open_tuple(message, "event", 4, &r);
    if ((is_event || clients_open_tuple(message, "request", 4, &r)) && mesh_read_term(&r, &out->who) == MESH_OK &&
        mesh_read_binary(&r, &out->name) == MESH_OK) {
        out->kind = is_event ? MESH_CPP_EVENT : MESH_CPP_REQUEST;
        out->payload = clients_last_element(&r);
    } else if (mesh_match(message, "{:join, ~t, ~t}", &out->who, &out->payload) == MESH_OK) {
        out->kind = MESH_CPP_JOIN;
        out->name = mesh_str("join");
    } else {
        return false;
    }
    return clients_read_client(out->who, &ignored) == MESH_OK;
}

bool mesh_cpp_is_left(mesh_term message)
{
    mesh_term who;
    mesh_client ignored;
    return mesh_match(message, "{:left, ~t}", &who) == MESH_OK && clients_read_client(who, &ignored) == MESH_OK;
}
