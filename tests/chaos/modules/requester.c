/* The process of the scenario `servers`. The call [service, path, body, streams] starts a fetch with one attempt, and
 * is answered with its outcome and the number of its events. A process has one fetch at a time. */
#include <stdio.h>

#include <mesh.h>

struct requester {
    mesh_from caller;
    uint32_t events;
};

static int requester_handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    char service_text[64], path_text[128];
    mesh_bytes service, path, body;
    uint32_t streams;
    const int error = mesh_match(message, "[~b, ~b, ~b, ~u]", &service, &path, &body, &streams);
    if (error != MESH_OK)
        return error;
    snprintf(service_text, sizeof service_text, "%.*s", (int)service.len, (const char *)service.data);
    snprintf(path_text, sizeof path_text, "%.*s", (int)path.len, (const char *)path.data);
    *(struct requester *)state = (struct requester){.caller = from};
    const mesh_fetch_request request = {.size = sizeof request,
                                        .service = service_text,
                                        .url = path_text,
                                        .body = body,
                                        .stream = streams ? MESH_FETCH_EVENTS : MESH_FETCH_WHOLE,
                                        .attempts = 1,
                                        .timeout_ms = 20000};
    return mesh_fetch(self, "request", &request, NULL);
}

static int requester_handle_info(mesh_process *self, void *state, mesh_term message)
{
    struct requester *r = state;
    mesh_term status, body, detail;
    mesh_bytes error;
    (void)self;
    r->events += mesh_match(message, "{:fetch_event, _, _, _}") == MESH_OK;
    if (mesh_match(message, "{:fetched, _, %{status: ~t, body: ~t, error: ~a, detail: ~t}, _}", &status, &body, &error,
                   &detail) != MESH_OK)
        return MESH_OK;
    return mesh_replyf(r->caller, "%{status: ~t, body: ~t, error: ~b, detail: ~t, events: ~u}", status, body, error,
                       detail, r->events);
}

static const mesh_module requester = {.size = sizeof requester,
                                      .name = "Requester",
                                      .state_size = sizeof(struct requester),
                                      .handle_call = requester_handle_call,
                                      .handle_info = requester_handle_info};

MESH_PLUGIN(&requester);
