/* The windows that keep one tenant's joins and pushes from crowding out those of others. Runs on a hub's thread.
 *
 * A tenant with thousands of calls would fill a room's mailbox or the endpoint, which would then refuse everybody.
 * Its further calls wait in their sockets instead, which costs it no throughput. A call keeps its window after its
 * socket has closed, so reconnecting gains nothing. Each hub has an equal part of a window, and needs no lock. */
#include <assert.h>
#include <search.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "gateway/websocket/state.h"

/* As multiples of WS_LIMIT_CALLS. The wide ones apply until the first subject connects, and by default still leave it
 * room in a mailbox and in the endpoint. */
enum { WS_WINDOW_ROOM = 32, WS_WINDOW_ALL = 512, WS_WINDOW_WIDE_ROOM = 256, WS_WINDOW_WIDE_ALL = 4096 };

static int ws_window_compare(const void *a, const void *b)
{
    return bytes_compare(((const struct ws_window *)a)->name, ((const struct ws_window *)b)->name);
}

static struct ws_window *ws_window_hold(struct ws_hub *hub, struct ws_window *tenant, mesh_bytes name)
{
    struct ws_window *w = must_malloc(sizeof *w + name.len);
    *w = (struct ws_window){.name = {memcpy(w + 1, name.data, name.len), name.len}, .tenant = tenant};
    list_init(&w->waiters);
    struct ws_window **found = tsearch(w, tenant != NULL ? &tenant->rooms : &hub->tenants, ws_window_compare);
    if (found == NULL)
        abort();
    if (*found != w)
        free(w);
    (*found)->refs++;
    return *found;
}

struct ws_window *ws_window_of_tenant(struct ws_hub *hub, mesh_bytes subject)
{
    return ws_window_hold(hub, NULL, subject.len > 0 ? subject : mesh_str(""));
}

struct ws_window *ws_window_of_room(struct ws_socket *s, const struct ws_topic *topic)
{
    return ws_window_hold(s->hub, s->tenant, topic->text);
}

void ws_window_release(struct ws_hub *hub, struct ws_window *w)
{
    if (--w->refs > 0)
        return;
    assert(w->calls == 0 && w->rooms == NULL && list_is_empty(&w->waiters));
    tdelete(w, w->tenant != NULL ? &w->tenant->rooms : &hub->tenants, ws_window_compare);
    free(w);
}

static bool ws_window_is_full(const struct ws_server *server, const struct ws_window *w)
{
    const size_t unit = server->limits[WS_LIMIT_CALLS];
    if (w->calls < unit || ws_server_subjects(server) == WS_SUBJECTS_NONE)
        return false;
    const size_t calls = w->calls * atomic_load_explicit(&server->hub_count, memory_order_relaxed);
    if (ws_server_subjects(server) == WS_SUBJECTS_POSSIBLE)
        return calls >= unit * (w->tenant != NULL ? WS_WINDOW_WIDE_ROOM : WS_WINDOW_WIDE_ALL);
    return calls >= unit * (w->tenant != NULL ? WS_WINDOW_ROOM : WS_WINDOW_ALL);
}

bool ws_window_admit(struct ws_socket *s, struct ws_window *room)
{
    struct ws_window *w = ws_window_is_full(s->server, room)        ? room
                          : ws_window_is_full(s->server, s->tenant) ? s->tenant
                                                                    : NULL;
    if (w != NULL)
        list_append(&w->waiters, &s->waiting);
    return w == NULL;
}

void ws_window_begin_call(struct ws_channel *c)
{
    c->window->calls++;
    c->window->tenant->calls++;
    c->socket->calls++;
}

/* The sockets that wait go before the channel's own. */
void ws_window_end_call(struct ws_channel *c)
{
    struct ws_window *const windows[] = {c->window->tenant, c->window};
    windows[0]->calls--;
    windows[1]->calls--;
    for (size_t i = 0; i < 2; i++)
        while (!list_is_empty(&windows[i]->waiters) && !ws_window_is_full(c->hub->server, windows[i]))
            ws_socket_retry(container_of(windows[i]->waiters.next, struct ws_socket, waiting), WS_ADMIT);
    ws_socket_end_call(c->socket);
}
