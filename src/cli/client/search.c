/* Finds a local node by the names that epmd lists. See search.h. */
#include "cli/client/search.h"

#include <stdio.h>
#include <string.h>

#include "base/term/local_buf.h"
#include "base/util/phrases.h"
#include "base/util/reason.h"

enum { SEARCH_NAMES_MAX = 64, SEARCH_PROBE_MS = 2000 };

/* How far a failed attempt got. The furthest one explains the failure. */
enum search_progress { SEARCH_NONE, SEARCH_UNREACHED, SEARCH_OTHER_HOST, SEARCH_REACHED };

struct search_failure {
    enum search_progress progress;
    mesh_reason reason;
};

bool search_is_unreachable(const mesh_reason *reason)
{
    return phrase_in(reason->text, PHRASE_EPMD_UNREACHABLE) || phrase_in(reason->text, PHRASE_PORT_UNREACHABLE) ||
           phrase_in(reason->text, PHRASE_HOST_UNRESOLVED);
}

static enum search_progress search_progress_of(const mesh_reason *reason)
{
    if (search_is_unreachable(reason) || phrase_in(reason->text, PHRASE_NOT_REGISTERED))
        return SEARCH_UNREACHED;
    return phrase_in(reason->text, PHRASE_OTHER_HOST) ? SEARCH_OTHER_HOST : SEARCH_REACHED;
}

static bool search_probe(struct client *c, struct search_failure *failure)
{
    const uint32_t timeout_ms = c->timeout_ms < SEARCH_PROBE_MS ? c->timeout_ms : SEARCH_PROBE_MS;
    mesh_reason reason;
    LOCAL_BUF(value);
    const bool responds = client_try_call(c, c->target, "info", client_no_args(), timeout_ms, &value, &reason);
    if (!responds && search_progress_of(&reason) > failure->progress)
        *failure = (struct search_failure){search_progress_of(&reason), reason};
    return responds;
}

static bool search_hosts(struct client *c, const char *name, struct search_failure *failure)
{
    char hosts[HOSTS_LOCAL_MAX][MESH_NAME_SIZE];
    const size_t count = hosts_list_local(hosts);
    reason_fail(&failure->reason, "the name %s is too long", name);
    for (size_t i = 0; i < count; i++) {
        const struct search_failure before = *failure;
        if (snprintf(c->target, sizeof c->target, "%s@%s", name, hosts[i]) >= (int)sizeof c->target)
            continue;
        if (search_probe(c, failure))
            return true;
        if (client_adopt_peer_name(c)) {
            *failure = before;
            return search_probe(c, failure);
        }
    }
    return false;
}

bool search_named(struct client *c, const char *name, mesh_reason *reason)
{
    struct search_failure failure = {.progress = SEARCH_NONE};
    char target[MESH_NAME_SIZE];
    memcpy(target, c->target, sizeof target);
    if (search_hosts(c, name, &failure))
        return true;
    memcpy(c->target, target, sizeof target);
    if (failure.progress > SEARCH_UNREACHED)
        *reason = failure.reason;
    return false;
}

static int search_report(const struct client *c, const mesh_names *names, const struct search_failure *failures,
                         size_t count)
{
    size_t cookies = 0;
    for (size_t i = 0; i < count; i++)
        cookies += phrase_in(failures[i].reason.text, PHRASE_COOKIES_DIFFER);
    const bool only_cookies = count > 0 && cookies == count;
    fprintf(stderr, "mesh %s: no local Mesh C node %s; epmd lists%s", c->command->name,
            only_cookies ? "accepts this cookie" : "can be queried", count > 0 ? "" : " no nodes");
    for (size_t i = 0; i < count; i++)
        fprintf(stderr, " %s", names->name[i]);
    fputs("; use --node to select a node\n", stderr);
    for (size_t i = 0; i < count && !only_cookies; i++) {
        if (failures[i].progress == SEARCH_UNREACHED)
            fprintf(stderr, "%s was not reached at any address of this machine; ", names->name[i]);
        client_write_between(stderr, "", mesh_str(failures[i].reason.text), "\n");
    }
    fputs(count == 0 ? "Start one with mesh run --name.\n" : cookies > 0 ? "Check --cookie.\n" : "", stderr);
    return EXIT_FAILED;
}

int search_any(struct client *c, const mesh_names *names)
{
    struct search_failure failures[SEARCH_NAMES_MAX] = {{.progress = SEARCH_NONE}};
    const size_t count = names->count < SEARCH_NAMES_MAX ? names->count : SEARCH_NAMES_MAX;
    for (size_t i = 0; i < count; i++)
        if (search_hosts(c, names->name[i], &failures[i]))
            return EXIT_DONE;
    return search_report(c, names, failures, count);
}
