/* The functions of mesh_test.h that script the responses to fetches. They forward to node/testkit/servers.h. */
#include <mesh_test.h>

#include <ctype.h>
#include <stdlib.h>

#include "base/term/items.h"
#include "base/util/alloc.h"
#include "node/testkit/servers.h"
#include "node/testkit/world.h"

static struct world *api_test_fetch_world(const mesh_test_fetch *fetch, const char *function)
{
    struct world *world = world_here(function);
    if (fetch == NULL)
        world_fail(world, function, "the fetch is NULL: no process has sent a request");
    return world;
}

static void api_test_fetch_settle(struct world *world)
{
    if (!servers_are_serving(world_servers(world)))
        (void)world_settle(world);
}

mesh_test_fetch *mesh_test_next_fetch(void)
{
    struct world *world = world_here("mesh_test_next_fetch");
    api_test_fetch_settle(world);
    return servers_take(world_servers(world));
}

void mesh_test_serve(mesh_test_serve_fn serve, void *context)
{
    servers_set_handler(world_servers(world_here("mesh_test_serve")), serve, context);
}

static void api_test_fetch_send(struct world *world, mesh_test_fetch *fetch, unsigned status,
                                const mesh_fetch_header *headers, mesh_bytes body)
{
    mesh_term list;
    LOCAL_ITEMS(items);
    for (const mesh_fetch_header *h = headers; h != NULL && h->name != NULL; h++) {
        char *name = must_strdup(h->name);
        for (char *at = name; *at != '\0'; at++)
            *at = (char)tolower((unsigned char)*at);
        ITEMS_ADD(&items, "{~s, ~s}", (const char *)name, h->value);
        free(name);
    }
    if (status < 200 || status > 999 || items_list(&items, &list) != MESH_OK)
        world_fail(world, "mesh_test_respond", "the status or a header is invalid");
    servers_send_head(fetch, status, list);
    servers_send_data(fetch, body);
}

void mesh_test_respond(mesh_test_fetch *fetch, unsigned status, const mesh_fetch_header *headers, mesh_bytes body)
{
    struct world *world = api_test_fetch_world(fetch, "mesh_test_respond");
    api_test_fetch_send(world, fetch, status, headers, body);
    servers_send_end(fetch, WEB_OK);
    api_test_fetch_settle(world);
}

void mesh_test_stream(mesh_test_fetch *fetch, mesh_bytes part)
{
    struct world *world = api_test_fetch_world(fetch, "mesh_test_stream");
    api_test_fetch_send(world, fetch, 200, NULL, part);
    api_test_fetch_settle(world);
}

void mesh_test_end_fetch(mesh_test_fetch *fetch, mesh_test_ending ending)
{
    struct world *world = api_test_fetch_world(fetch, "mesh_test_end_fetch");
    if (ending == MESH_TEST_COMPLETE)
        api_test_fetch_send(world, fetch, 200, NULL, mesh_str(""));
    servers_send_end(fetch, ending == MESH_TEST_COMPLETE  ? WEB_OK
                            : ending == MESH_TEST_REFUSED ? WEB_ERROR_CONNECT
                                                          : WEB_ERROR_BROKEN);
    api_test_fetch_settle(world);
}
