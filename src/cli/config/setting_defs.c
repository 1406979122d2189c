/* Definitions of all node settings, in the order of --help and check-config. */
#include "cli/config/settings.h"

#include <ctype.h>
#include <string.h>

#define SETTING_U16 65535u
#define SETTING_U31 2147483647u
#define SETTING_U32 4294967295u

static const char *const setting_levels[] = {"error", "warn", "info", "debug", NULL};
static const char *const setting_formats[] = {"text", "json", NULL};

#define SETTING_TEXT(key, syntax, value, help, ...)                                                                    \
    {                                                                                                                  \
        NULL, key, key, SETTING_KIND_TEXT, syntax, 0, 0, 0, NULL, NULL, value, help, __VA_ARGS__                       \
    }
#define SETTING_NUMBER(key, min, max, default_value, default_text, value, help)                                        \
    {                                                                                                                  \
        NULL, key, key, SETTING_KIND_NUMBER, SYNTAX_ANY, min, max, default_value, default_text, NULL, value, help, 0,  \
            false                                                                                                      \
    }
#define SETTING_SWITCH(key, default_value, help)                                                                       \
    {                                                                                                                  \
        NULL, key, key, SETTING_KIND_SWITCH, SYNTAX_ANY, 0, 1, default_value, NULL, NULL, NULL, help, 0, false         \
    }
#define SETTING_LIST(section, key, flag, kind, syntax, value, help)                                                    \
    {                                                                                                                  \
        section, key, flag, kind, syntax, 0, 0, 0, "none", NULL, value, help, 0, false                                 \
    }
#define SUB_TEXT(section, key, flag, syntax, default_text, value, help, secret)                                        \
    {                                                                                                                  \
        section, key, flag, SETTING_KIND_TEXT, syntax, 0, 0, 0, default_text, NULL, value, help, 0, secret             \
    }
#define SUB_NUMBER(section, key, flag, min, max, default_value, value, help)                                           \
    {                                                                                                                  \
        section, key, flag, SETTING_KIND_NUMBER, SYNTAX_ANY, min, max, default_value, NULL, NULL, value, help, 0,      \
            false                                                                                                      \
    }

const struct setting_def setting_defs[SETTING_COUNT] = {
    [SETTING_NAME] =
        SETTING_TEXT("name", SYNTAX_NODE, "NAME[@HOST]", "long name of the node, as elixir's --name", 1, false),
    [SETTING_SNAME] =
        SETTING_TEXT("sname", SYNTAX_NODE, "NAME[@HOST]", "short name of the node, as elixir's --sname", 1, false),
    [SETTING_COOKIE] =
        SETTING_TEXT("cookie", SYNTAX_COOKIE, "COOKIE", "of the cluster; others can see it in `ps`", 2, true),
    [SETTING_COOKIE_FILE] =
        SETTING_TEXT("cookie-file", SYNTAX_PATH, "FILE", "holds the cookie; default ~/.erlang.cookie", 2, false),
    [SETTING_MODULES] =
        SETTING_LIST(NULL, "modules", "module", SETTING_KIND_LIST, SYNTAX_PATH, "FILE", "shared object with modules"),
    [SETTING_CAPABILITIES] =
        SETTING_LIST(NULL, "capabilities", "capability", SETTING_KIND_CAPABILITIES, SYNTAX_ANY, "NAME[,OPTION=VALUE]",
                     "what the node can do; options: strategy, shards, weight"),
    [SETTING_STORE] =
        SETTING_TEXT("store", SYNTAX_PATH, "FILE", "keeps what processes know; made if it is not there", 0, false),
    [SETTING_CONNECT] =
        SETTING_LIST(NULL, "connect", "connect", SETTING_KIND_LIST, SYNTAX_FULL_NODE, "NODE", "node to connect to"),
    [SETTING_WAIT_FOR] =
        SETTING_NUMBER("wait-for", 0, SETTING_U16, 0, NULL, "N", "nodes to be linked to before serving"),
    [SETTING_LISTEN] = SETTING_TEXT("listen", SYNTAX_ADDRESS, "ADDRESS",
                                    "for other nodes; default all, or the name's loopback", 0, false),
    [SETTING_PORT] = SETTING_NUMBER("port", 1, SETTING_U16, 0, "any", "PORT", "to listen on for other nodes"),
    [SETTING_EPMD_PORT] =
        SETTING_NUMBER("epmd-port", 1, SETTING_U16, 0, "ERL_EPMD_PORT, else 4369", "PORT", "of epmd on every machine"),
    [SETTING_NO_EPMD] = SETTING_SWITCH("no-epmd", 0, "neither ask nor start an epmd: all nodes listen on --port"),
    [SETTING_NET_TICKTIME] =
        SETTING_NUMBER("net-ticktime", 4, 86400, 60, NULL, "SECONDS", "a silent node is gone after it"),
    [SETTING_MAJORITY_OF] =
        SETTING_NUMBER("majority-of", 0, 1024, 0, NULL, "N", "serve only among a majority of N nodes; 0: always"),
    [SETTING_PREVENT_OVERLAPPING] =
        SETTING_SWITCH("prevent-overlapping-partitions", 1, "as the BEAM's; the same on all nodes"),
    [SETTING_MAX_MESSAGE] =
        SETTING_NUMBER("max-message", 1024, 1u << 30, 16u << 20, NULL, "BYTES", "of one message, to or from anybody"),
    [SETTING_TLS_CERT] =
        SETTING_TEXT("tls-cert", SYNTAX_PATH, "FILE", "the node's certificate: TLS with all other nodes", 0, false),
    [SETTING_TLS_KEY] = SETTING_TEXT("tls-key", SYNTAX_PATH, "FILE", "the key to it", 0, false),
    [SETTING_TLS_CA] =
        SETTING_TEXT("tls-ca", SYNTAX_PATH, "FILE", "who signs the certificates of the cluster", 0, false),
    [SETTING_MAY_CALL] = SETTING_LIST(NULL, "may-call", "may-call", SETTING_KIND_LIST, SYNTAX_PERMISSION,
                                      "CAPABILITY=NAME", "who may call it: nodes with this name in their certificate"),
    [SETTING_MAY_SERVE] = SETTING_LIST(NULL, "may-serve", "may-serve", SETTING_KIND_LIST, SYNTAX_PERMISSION,
                                       "CAPABILITY=NAME", "who may have it, likewise"),
    [SETTING_PUBSUB] = SUB_TEXT(NULL, "pubsub", "pubsub", SYNTAX_ANY, "Mesh.PubSub", "NAME",
                                "the Phoenix.PubSub whose topics are shared", false),

    [SETTING_GOSSIP] = SETTING_SWITCH("gossip", 0, "find nodes by libcluster's gossip; its options are libcluster's:"),
    [SETTING_GOSSIP_PORT] = SUB_NUMBER("gossip", "port", "gossip-port", 1, SETTING_U16, 45892, "PORT", "UDP port"),
    [SETTING_GOSSIP_IF_ADDR] =
        SUB_TEXT("gossip", "if_addr", "gossip-if-addr", SYNTAX_IPV4, "0.0.0.0", "ADDRESS", "to bind", false),
    [SETTING_GOSSIP_MULTICAST_IF] = SUB_TEXT("gossip", "multicast_if", "gossip-multicast-if", SYNTAX_IPV4,
                                             "the system's choice", "ADDRESS", "interface for multicast", false),
    [SETTING_GOSSIP_MULTICAST_ADDR] = SUB_TEXT("gossip", "multicast_addr", "gossip-multicast-addr", SYNTAX_IPV4,
                                               "233.252.1.32", "ADDRESS", "group, or broadcast address", false),
    [SETTING_GOSSIP_MULTICAST_TTL] =
        SUB_NUMBER("gossip", "multicast_ttl", "gossip-multicast-ttl", 1, 255, 1, "N", "routers that a packet may pass"),
    [SETTING_GOSSIP_BROADCAST_ONLY] = {"gossip", "broadcast_only", "gossip-broadcast-only", SETTING_KIND_SWITCH,
                                       SYNTAX_ANY, 0, 1, 0, NULL, NULL, NULL, "no multicast", 0, false},
    [SETTING_GOSSIP_SECRET] =
        SUB_TEXT("gossip", "secret", "gossip-secret", SYNTAX_ANY, "none", "TEXT", "encrypts the packets", true),

    [SETTING_EPMD] = SETTING_SWITCH("epmd", 0, "find nodes by a list, as libcluster's Epmd"),
    [SETTING_EPMD_HOSTS] =
        SETTING_LIST("epmd", "hosts", "epmd-host", SETTING_KIND_LIST, SYNTAX_FULL_NODE, "NODE", "node of the list"),
    [SETTING_EPMD_TIMEOUT] =
        SUB_NUMBER("epmd", "timeout", "epmd-timeout", 10, 3600000, 5000, "MS", "between two attempts at a node"),
    [SETTING_LOCAL_EPMD] = SETTING_SWITCH("local-epmd", 0, "find the nodes of this machine by its epmd"),
    [SETTING_LOCAL_EPMD_TIMEOUT] = SUB_NUMBER("local-epmd", "timeout", "local-epmd-timeout", 10, 3600000, 5000, "MS",
                                              "between two questions to it"),
    [SETTING_ERLANG_HOSTS] = SETTING_SWITCH("erlang-hosts", 0, "find the nodes of the machines in .hosts.erlang"),
    [SETTING_ERLANG_HOSTS_FILE] = SUB_TEXT("erlang-hosts", "file", "erlang-hosts-file", SYNTAX_PATH,
                                           ".hosts.erlang here, else in $HOME", "FILE", "to read instead", false),
    [SETTING_ERLANG_HOSTS_TIMEOUT] =
        SUB_NUMBER("erlang-hosts", "timeout", "erlang-hosts-timeout", 10, 3600000, 5000, "MS", "between two rounds"),

    [SETTING_KUBERNETES_DNS] =
        SETTING_SWITCH("kubernetes-dns", 0, "find nodes by the addresses of a headless service:"),
    [SETTING_KUBERNETES_DNS_SERVICE] = SUB_TEXT("kubernetes-dns", "service", "kubernetes-dns-service", SYNTAX_DOMAIN,
                                                NULL, "NAME", "of the service", false),
    [SETTING_KUBERNETES_DNS_APPLICATION_NAME] =
        SUB_TEXT("kubernetes-dns", "application_name", "kubernetes-dns-application-name", SYNTAX_LABEL, NULL, "NAME",
                 "of the nodes, before the @", false),
    [SETTING_KUBERNETES_DNS_POLLING_INTERVAL] =
        SUB_NUMBER("kubernetes-dns", "polling_interval", "kubernetes-dns-polling-interval", 10, 3600000, 5000, "MS",
                   "between two questions"),
    [SETTING_KUBERNETES_DNS_SERVER] = SUB_TEXT("kubernetes-dns", "server", "kubernetes-dns-server", SYNTAX_SERVER,
                                               "the system's", "ADDRESS[:PORT]", "of the DNS", false),
    [SETTING_KUBERNETES_DNS_SRV] =
        SETTING_SWITCH("kubernetes-dns-srv", 0, "find the pods of a StatefulSet by SRV records of its service:"),
    [SETTING_KUBERNETES_DNS_SRV_SERVICE] = SUB_TEXT("kubernetes-dns-srv", "service", "kubernetes-dns-srv-service",
                                                    SYNTAX_LABEL, NULL, "NAME", "of the service", false),
    [SETTING_KUBERNETES_DNS_SRV_APPLICATION_NAME] =
        SUB_TEXT("kubernetes-dns-srv", "application_name", "kubernetes-dns-srv-application-name", SYNTAX_LABEL, NULL,
                 "NAME", "of the nodes, before the @", false),
    [SETTING_KUBERNETES_DNS_SRV_NAMESPACE] = SUB_TEXT("kubernetes-dns-srv", "namespace", "kubernetes-dns-srv-namespace",
                                                      SYNTAX_LABEL, NULL, "NAME", "where the service is", false),
    [SETTING_KUBERNETES_DNS_SRV_CLUSTER_DOMAIN] =
        SUB_TEXT("kubernetes-dns-srv", "cluster_domain", "kubernetes-dns-srv-cluster-domain", SYNTAX_DOMAIN,
                 "CLUSTER_DOMAIN, else cluster.local", "NAME", "of the cluster", false),
    [SETTING_KUBERNETES_DNS_SRV_POLLING_INTERVAL] =
        SUB_NUMBER("kubernetes-dns-srv", "polling_interval", "kubernetes-dns-srv-polling-interval", 10, 3600000, 5000,
                   "MS", "between two questions"),
    [SETTING_KUBERNETES_DNS_SRV_SERVER] =
        SUB_TEXT("kubernetes-dns-srv", "server", "kubernetes-dns-srv-server", SYNTAX_SERVER, "the system's",
                 "ADDRESS[:PORT]", "of the DNS", false),
    [SETTING_DNS_POLL] = SETTING_SWITCH("dns-poll", 0, "find nodes by the addresses of a name:"),
    [SETTING_DNS_POLL_QUERY] =
        SUB_TEXT("dns-poll", "query", "dns-poll-query", SYNTAX_DOMAIN, NULL, "NAME", "that has the addresses", false),
    [SETTING_DNS_POLL_NODE_BASENAME] = SUB_TEXT("dns-poll", "node_basename", "dns-poll-node-basename", SYNTAX_LABEL,
                                                NULL, "NAME", "of the nodes, before the @", false),
    [SETTING_DNS_POLL_POLL_INTERVAL] = SUB_NUMBER("dns-poll", "poll_interval", "dns-poll-poll-interval", 10, 3600000,
                                                  5000, "MS", "between two questions"),
    [SETTING_DNS_POLL_SERVER] = SUB_TEXT("dns-poll", "server", "dns-poll-server", SYNTAX_SERVER, "the system's",
                                         "ADDRESS[:PORT]", "of the DNS", false),

    [SETTING_HTTP] = SETTING_TEXT("http", SYNTAX_ENDPOINT, "ADDRESS:PORT",
                                  "to answer calls, /metrics and /health by HTTP", 0, false),
    [SETTING_HTTP_TOKEN_FILE] = SETTING_TEXT("http-token-file", SYNTAX_PATH, "FILE",
                                             "holds a token that clients show; needed off loopback", 0, false),
    [SETTING_HTTP_READ_TOKEN_FILE] = SETTING_TEXT("http-read-token-file", SYNTAX_PATH, "FILE",
                                                  "likewise, to read numbers and the dashboard", 0, false),
    [SETTING_HTTP_HOSTS] = SETTING_LIST(NULL, "http-hosts", "http-host", SETTING_KIND_LIST, SYNTAX_DOMAIN, "NAME",
                                        "by which clients ask a proxy before the node"),
    [SETTING_HTTP_IDLE] =
        SETTING_NUMBER("http-idle", 1, 86400, 90, NULL, "SECONDS", "a connection waits for a request"),

    [SETTING_OTLP] = SETTING_TEXT("otlp", SYNTAX_URL, "URL", "of a collector that gets traces, by OTLP/HTTP", 0, false),
    [SETTING_OTLP_ONE_IN] =
        SETTING_NUMBER("otlp-one-in", 0, SETTING_U32, 100, NULL, "N", "of requests without traceparent is traced"),
    [SETTING_OTLP_SERVICE] = SUB_TEXT(NULL, "otlp-service", "otlp-service", SYNTAX_COOKIE, "mesh", "NAME",
                                      "of the service in traces", false),
    [SETTING_OTLP_HEADER] =
        SETTING_TEXT("otlp-header", SYNTAX_HEADER, "NAME:VALUE", "sent to the collector, such as its key", 0, true),

    [SETTING_LOG_LEVEL] = {NULL, "log-level", "log-level", SETTING_KIND_WORD, SYNTAX_ANY, 0, 0, 3, NULL, setting_levels,
                           "LEVEL", "error, warn, info or debug", 0, false},
    [SETTING_LOG_FORMAT] = {NULL, "log-format", "log-format", SETTING_KIND_WORD, SYNTAX_ANY, 0, 0, SETTING_FORMAT_TEXT,
                            NULL, setting_formats, "FORMAT", "text or json", 0, false},
    [SETTING_WORKERS] = SETTING_NUMBER("workers", 1, 256, 0, "one a usable core", "N", "threads that run processes"),
    [SETTING_STACK_BYTES] =
        SETTING_NUMBER("stack-bytes", 16384, 64u << 20, 65536, NULL, "BYTES", "stack of a running handler"),
    [SETTING_MAX_SUSPENDED] =
        SETTING_NUMBER("max-suspended", 1, 1u << 19, 16384, NULL, "N", "handlers that wait for an answer"),
    [SETTING_MAX_MAILBOX] =
        SETTING_NUMBER("max-mailbox", 1, SETTING_U32, 4096, NULL, "N", "messages waiting for one process"),
    [SETTING_MAX_PROCESSES] =
        SETTING_NUMBER("max-processes", 1, INT64_MAX, 0, "no limit", "N", "live processes on this node"),
    [SETTING_MAX_SNAPSHOT_BYTES] = SETTING_NUMBER("max-snapshot-bytes", 4096, INT64_MAX, 0, "no limit", "BYTES",
                                                  "memory for snapshots; the oldest go first"),
    [SETTING_MAX_SHARD] =
        SETTING_NUMBER("max-shard", 1, SETTING_U32, 1048576, NULL, "N", "live processes in one shard"),
    [SETTING_MAX_THREADS] =
        SETTING_NUMBER("max-threads", 1, 32768, 512, NULL, "N", "threads, those of blocking work included"),
    [SETTING_IDLE_TIMEOUT_MS] = SETTING_NUMBER("idle-timeout-ms", 1, SETTING_U31, 0, "never", "MS",
                                               "processes idle for so long are passivated"),
    [SETTING_DRAIN_MS] =
        SETTING_NUMBER("drain-ms", 1, SETTING_U31, 5000, NULL, "MS", "a stop waits so long for handlers"),
    [SETTING_SPIN_US] = SETTING_NUMBER("spin-us", 0, 1000000, 50, NULL, "US", "an idle worker polls before it sleeps"),
    [SETTING_STUCK_MS] =
        SETTING_NUMBER("stuck-ms", 1, SETTING_U31, 1000, NULL, "MS", "a handler that runs so long is reported"),
    [SETTING_CRASH_REPORTS] =
        SETTING_SWITCH("crash-reports", 1, "say where a crash happened, and drain before the end"),
};

enum setting setting_by_flag(const char *flag)
{
    enum setting i = 0;
    while (i < SETTING_COUNT && strcmp(setting_defs[i].flag, flag) != 0)
        i++;
    return i;
}

/* Compares keys, ignoring case and the difference between _ and -. */
static bool setting_is_key(const char *key, const char *text)
{
    while (*key != '\0' && (*key == '_' ? '-' : *key) == (*text == '_' ? '-' : tolower((unsigned char)*text))) {
        key++;
        text++;
    }
    return *key == *text;
}

static bool setting_same_section(const char *a, const char *b)
{
    return a == b || (a != NULL && b != NULL && strcmp(a, b) == 0);
}

enum setting setting_by_key(const char *section, const char *key)
{
    enum setting i = 0;
    while (i < SETTING_COUNT &&
           !(setting_same_section(setting_defs[i].section, section) && setting_is_key(setting_defs[i].key, key)))
        i++;
    for (enum setting j = 0; section == NULL && i == SETTING_COUNT && j < SETTING_COUNT; j++)
        if (setting_is_key(setting_defs[j].flag, key))
            return j;
    return i;
}
