/* Finds the target of an admin client, and connects to it. epmd lists names without hosts, so a name is tried at each
 * local address, and the handshake reveals the full name. The library reports the cause of a failed connection only in
 * the log, so a log callback captures its fields for the error messages. */
#include "cli/client/client.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include <mesh/admin.h>

#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/os/loopback.h"
#include "base/util/os/os_clock.h"
#include "base/util/phrases.h"
#include "base/util/reason.h"
#include "cli/config/certificate.h"
#include "cli/config/dev_folder.h"

enum { EPMD_TRIES = 5, EPMD_PAUSE_MS = 50, SEARCH_NAMES_MAX = 64, SEARCH_PROBE_MS = 2000 };

/* ---- Hidden node ---- */

static void client_on_log(void *context, const mesh_log_event *event)
{
    struct failure *t = context;
    const mesh_log_field *peer = NULL, *why = NULL, *name = NULL;
    for (size_t i = 0; i < event->count; i++) {
        const mesh_log_field *f = &event->fields[i];
        if (strcmp(f->key, "peer") == 0)
            peer = f;
        else if (strcmp(f->key, "why") == 0)
            why = f;
        else if (strcmp(f->key, "name") == 0)
            name = f;
    }
    if (peer == NULL || (why == NULL && name == NULL))
        return;
    pthread_mutex_lock(&t->lock);
    if (!bytes_equal_text(peer->bytes, t->peer))
        t->why[0] = t->name[0] = '\0';
    snprintf(t->peer, sizeof t->peer, "%.*s", (int)peer->bytes.len, (const char *)peer->bytes.data);
    if (why != NULL)
        snprintf(t->why, sizeof t->why, "%.*s", (int)why->bytes.len, (const char *)why->bytes.data);
    if (name != NULL)
        snprintf(t->name, sizeof t->name, "%.*s", (int)name->bytes.len, (const char *)name->bytes.data);
    pthread_mutex_unlock(&t->lock);
}

/* Generates a unique node name whose host has the same form (short or long) as the target's. Prefers this machine's
 * host name; with TLS, uses a host that the certificate covers. */
static void client_make_name(const struct client *c, char name[MESH_NAME_SIZE])
{
    const char *at = strchr(c->target, '@');
    const char *certificate = settings_text(&c->resolved.settings, SETTING_TLS_CERT);
    char named[MESH_NAME_SIZE];
    struct host host;
    uint32_t random = 0;
    (void)!getrandom(&random, sizeof random, 0);
    host_read(&host, false);
    const char *own = at != NULL && strpbrk(at, ".:") != NULL ? host.full : host.short_name;
    if (own[0] == '\0')
        own = at != NULL ? at + 1 : "localhost";
    if (certificate != NULL && certificate_read_host(certificate, own, named, sizeof named))
        own = named;
    snprintf(name, MESH_NAME_SIZE, "mesh-%ld-%08" PRIx32 "@%.200s", (long)getpid(), random, own);
}

static int client_start_node(struct client *c)
{
    const struct settings *s = &c->resolved.settings;
    char name[MESH_NAME_SIZE];
    mesh_reason reason;
    client_make_name(c, name);
    const mesh_node_options options = {.size = sizeof options,
                                       .name = name,
                                       .workers = 1,
                                       .log = client_on_log,
                                       .log_context = &c->failure,
                                       .log_level = MESH_LOG_WARN};
    const uint16_t port = (uint16_t)settings_number(s, SETTING_PORT);
    const char *loopback = loopback_address();
    mesh_cluster_options cluster = {.size = sizeof cluster,
                                    .cookie = c->resolved.cookie,
                                    .old_cookie = c->resolved.old_cookie,
                                    .hidden = true,
                                    .unregistered = true, /* otherwise nodes that poll epmd would connect to it */
                                    .listen = loopback != NULL ? loopback : "127.0.0.1",
                                    .no_epmd = settings_on(s, SETTING_NO_EPMD),
                                    .dial_port = port,
                                    .epmd_port = (uint16_t)settings_number(s, SETTING_EPMD_PORT),
                                    .tls_cert = settings_text(s, SETTING_TLS_CERT),
                                    .tls_key = settings_text(s, SETTING_TLS_KEY),
                                    .tls_ca = settings_text(s, SETTING_TLS_CA),
                                    .allow_plain = settings_on(s, SETTING_ALLOW_PLAIN)};
    int rc = mesh_node_start(&options, &c->node);
    if (rc != MESH_OK)
        return client_fail(c, mesh_strerror(rc));
    rc = mesh_cluster_join(c->node, &cluster, &reason);
    if (rc == MESH_ESYSTEM && loopback == NULL) { /* no peer dials a client: open its port only as a last resort */
        cluster.listen = NULL;
        rc = mesh_cluster_join(c->node, &cluster, &reason);
    }
    if (rc == MESH_OK)
        return EXIT_DONE;
    client_fail(c, reason.text);
    return rc == MESH_EINVAL ? EXIT_USAGE : EXIT_FAILED;
}

/* ---- The search for a node on this machine ---- */

/* If the node at the dialed address has the target's name with another host, makes it the target and returns true.
 * Without epmd, any node may answer at that address. */
static bool client_adopt_peer_name(struct client *c)
{
    struct failure *t = &c->failure;
    pthread_mutex_lock(&t->lock);
    const bool is = strcmp(t->peer, c->target) == 0 && strncmp(t->name, c->target, strcspn(c->target, "@") + 1) == 0;
    if (is)
        memcpy(c->target, t->name, sizeof c->target);
    pthread_mutex_unlock(&t->lock);
    return is;
}

/* How far a failed attempt got. The furthest one explains the failure. */
enum search_progress { SEARCH_NONE, SEARCH_UNREACHED, SEARCH_OTHER_HOST, SEARCH_REACHED };

struct search_failure {
    enum search_progress progress;
    mesh_reason reason;
};

/* Whether a call has failed because the host, its epmd or the port cannot be reached. */
static bool search_is_unreachable(const mesh_reason *reason)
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

/* Makes the local node of a name, without the @, the target. On failure it prints nothing and restores the target;
 * `reason` is set only if a node was reached. */
static bool search_named(struct client *c, const char *name, mesh_reason *reason)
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

/* Makes the first of the names that responds the target. Otherwise prints why each has failed. */
static int search_any(struct client *c, const mesh_names *names)
{
    struct search_failure failures[SEARCH_NAMES_MAX] = {{.progress = SEARCH_NONE}};
    const size_t count = names->count < SEARCH_NAMES_MAX ? names->count : SEARCH_NAMES_MAX;
    for (size_t i = 0; i < count; i++)
        if (search_hosts(c, names->name[i], &failures[i]))
            return EXIT_DONE;
    return search_report(c, names, failures, count);
}

/* ---- Target selection ---- */

/* Reports a failed epmd query. A refused connection means that no node is running. A timeout can mean that the node
 * which hosts epmd is hung, which hides all other local nodes. */
static int client_report_epmd_error(const struct client *c, const mesh_reason *reason)
{
    const char *why = reason->text;
    if (phrase_in(why, PHRASE_EPMD_ABSENT))
        return command_fail(c->command, "no node is running on this machine (epmd: %s); use --node for a remote node",
                            why);
    if (phrase_in(why, PHRASE_NO_LOOPBACK))
        return command_fail(c->command, "%s, so its nodes cannot be reached from it; use --node for a remote node",
                            why);
    return command_fail(c->command,
                        "the local epmd does not respond (%s); the node that hosts it may be hung. To bypass epmd, "
                        "use --node NAME --no-epmd --port PORT",
                        why);
}

static int client_find_target(struct client *c)
{
    const uint16_t port = (uint16_t)settings_number(&c->resolved.settings, SETTING_EPMD_PORT);
    mesh_names *names = NULL;
    mesh_reason reason;
    if (settings_on(&c->resolved.settings, SETTING_NO_EPMD))
        return command_usage_error(c->command, "--no-epmd requires --node");
    int attempts = 0;
    while (mesh_epmd_names(NULL, port, &names, &reason) != MESH_OK) {
        /* When the node that hosts epmd exits, another node takes over shortly afterwards. */
        if (!phrase_in(reason.text, PHRASE_EPMD_ABSENT) || ++attempts == EPMD_TRIES)
            return client_report_epmd_error(c, &reason);
        os_sleep_ns(EPMD_PAUSE_MS * NS_PER_MS);
    }
    int code = client_start_node(c);
    if (code == EXIT_DONE)
        code = search_any(c, names);
    mesh_names_free(names);
    return code;
}

/* Returns true if the user gave a host, in which case the node's name must match exactly. */
static bool client_has_host(const struct client *c)
{
    const char *name = settings_name(&c->resolved.settings);
    return name != NULL && strchr(name, '@') != NULL;
}

/* Returns true if a retry may succeed: after epmd restarts, the target needs a moment to register again. */
static bool client_may_retry(struct client *c)
{
    char why[256] = "";
    return client_get_failure(c, c->target, why, sizeof why) &&
           (phrase_in(why, PHRASE_EPMD_UNREACHABLE) || phrase_in(why, PHRASE_NOT_REGISTERED));
}

/* Verifies the connection with the cheapest admin function. */
static int client_check_target(struct client *c)
{
    LOCAL_BUF(value);
    mesh_reason reason;
    bool responds = false;
    int attempts = 0;
    for (int i = 0; !responds && (i == 0 || (i == 1 && !client_has_host(c) && client_adopt_peer_name(c))); i++) {
        responds = client_try_call(c, c->target, "progress", client_no_args(), c->timeout_ms, &value, &reason);
        if (!responds && ++attempts < EPMD_TRIES && client_may_retry(c)) {
            os_sleep_ns(EPMD_PAUSE_MS * NS_PER_MS);
            i--;
        }
    }
    if (!responds && !client_has_host(c) && search_is_unreachable(&reason)) {
        char name[MESH_NAME_SIZE];
        snprintf(name, sizeof name, "%.*s", (int)strcspn(c->target, "@"), c->target);
        responds = search_named(c, name, &reason);
    }
    return responds ? EXIT_DONE : client_fail(c, reason.text);
}

static int client_open_store(struct client *c)
{
    mesh_reason reason;
    if (c->node_name != NULL || c->resolved.file != NULL)
        return command_usage_error(c->command, "--store works without a node, so it excludes --node and --config");
    snprintf(c->target, sizeof c->target, "the store");
    if (mesh_store_open_existing(c->store_name, &c->store, &reason) == MESH_OK)
        return EXIT_DONE;
    (void)client_fail(c, reason.text);
    if (phrase_in(reason.text, PHRASE_STORE_IN_USE))
        fputs("If a node has it open, leave out --store to ask that node, or stop it.\n", stderr);
    return EXIT_FAILED;
}

static bool client_uses_setting(const struct settings *s, enum setting which)
{
    static const bool used[SETTING_COUNT] = {
        [SETTING_NAME] = true,        [SETTING_SNAME] = true,      [SETTING_COOKIE] = true,
        [SETTING_COOKIE_FILE] = true, [SETTING_OLD_COOKIE] = true, [SETTING_OLD_COOKIE_FILE] = true,
        [SETTING_EPMD_PORT] = true,   [SETTING_NO_EPMD] = true,    [SETTING_TLS_CERT] = true,
        [SETTING_TLS_KEY] = true,     [SETTING_TLS_CA] = true,     [SETTING_ALLOW_PLAIN] = true};
    return used[which] || (which == SETTING_PORT && settings_on(s, SETTING_NO_EPMD));
}

/* Returns false if the user has named another node, another cookie, or by a flag the way to connect. `dev` is empty
 * if `mesh dev` has stopped. MESH_COOKIE alone does not count, because it is set for a whole session. */
static bool client_may_mean_dev(const struct resolved *r, const struct settings *dev)
{
    const struct settings *s = &r->settings;
    const char *name = settings_name(s), *dev_name = settings_name(dev) != NULL ? settings_name(dev) : DEV_FOLDER_NODE;
    const char *cookie = settings_text(s, SETTING_COOKIE), *file = settings_text(s, SETTING_COOKIE_FILE);
    const enum setting_origin origin = s->values[file != NULL ? SETTING_COOKIE_FILE : SETTING_COOKIE].origin;
    char in_file[COOKIE_SIZE];
    for (enum setting which = SETTING_COOKIE_FILE + 1; which < SETTING_COUNT; which++)
        if (s->values[which].origin == FROM_FLAG)
            return false;
    if (name != NULL &&
        !bytes_equal_text((mesh_bytes){dev_name, strcspn(dev_name, strchr(name, '@') ? "" : "@")}, name))
        return false;
    if (file != NULL && cookie_read(file, in_file, &(mesh_reason){""}))
        cookie = in_file;
    return (origin != FROM_FLAG && !r->file_has_cookie) ||
           (cookie != NULL && bytes_equal_text(mesh_str(settings_text(dev, SETTING_COOKIE)), cookie));
}

/* Decides which node a command means: that of this folder's `mesh dev`, unless flags, variables or the file select
 * another. If they name none, the name stays empty, which means the first local node. */
static int client_choose_node(struct client *c)
{
    struct resolved *r = &c->resolved;
    struct settings dev;
    r->uses = client_uses_setting;
    resolve_default_file(r);
    if (resolve_sources(r, c->command) != EXIT_DONE)
        return EXIT_USAGE;
    settings_init(&dev);
    const enum dev_folder_state state = dev_folder_find(&dev);
    const bool means_dev = state != DEV_FOLDER_ABSENT && client_may_mean_dev(r, &dev);
    if (means_dev && state == DEV_FOLDER_SERVING) {
        settings_fini(&r->settings);
        settings_merge(&r->settings, &dev);
        r->file = DEV_FOLDER_SETTINGS; /* errors name this file as the source */
    }
    settings_fini(&dev);
    if (means_dev && state == DEV_FOLDER_STARTING)
        return client_fail(c, "the mesh dev of this folder has not started its node yet");
    if (means_dev && state == DEV_FOLDER_STOPPED)
        (void)client_fail(c, "the mesh dev of this folder is not running; looking for another node");
    return resolve_node(r, c->command);
}

int client_connect(struct client *c)
{
    if (c->store_name != NULL)
        return client_open_store(c);
    int code = client_choose_node(c);
    if (code != EXIT_DONE)
        return code;
    memcpy(c->target, c->resolved.node, sizeof c->target);
    if (c->target[0] == '\0') {
        code = resolve_cookie(&c->resolved, c->command);
        return code == EXIT_DONE ? client_find_target(c) : code;
    }
    code = client_start_node(c);
    return code == EXIT_DONE ? client_check_target(c) : code;
}
