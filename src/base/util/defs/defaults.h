/* The values that the library uses for options that are 0 or NULL. `mesh` shows them as the defaults of its settings,
 * and the public headers document them. The limits of WebSockets are in gateway/websocket/server.h. */
#ifndef BASE_UTIL_DEFS_DEFAULTS_H
#define BASE_UTIL_DEFS_DEFAULTS_H

enum {
    DEFAULT_STACK_BYTES = 1 << 20,
    DEFAULT_MAX_SUSPENDED = 16384,
    DEFAULT_MAX_MAILBOX = 4096,
    DEFAULT_MAX_STATE = 64 << 20,
    DEFAULT_MAX_TABLE_CACHE = 16 << 20,
    DEFAULT_MAX_STORE_MEMORY = 64 << 20, /* the memory limit of a file store, which store/file/file_merge.c enforces */
    DEFAULT_MAX_SHARD = 1 << 20,
    DEFAULT_MAX_THREADS = 512,
    DEFAULT_DRAIN_MS = 5000,
    DEFAULT_SPIN_US = 50,
    DEFAULT_STUCK_MS = 1000,
    DEFAULT_QUARANTINE_MS = 30000,
    DEFAULT_NET_TICKTIME_MS = 60000,
    DEFAULT_DISCOVERY_MS = 5000,
    DEFAULT_REDIAL_MS = 1000,
    DEFAULT_GOSSIP_PORT = 45892,
    DEFAULT_GOSSIP_MULTICAST_TTL = 1,
    DEFAULT_HTTP_IDLE_S = 90, /* longer than the keep-alive timeout of common proxies */
    DEFAULT_PUBLIC_TIMEOUT_MS = 10000,
    DEFAULT_OTLP_TIMEOUT_MS = 10000,
};

#define DEFAULT_GOSSIP_IF_ADDR "0.0.0.0"
#define DEFAULT_GOSSIP_MULTICAST_ADDR "233.252.1.32"
#define DEFAULT_PUBSUB "Mesh.PubSub"
#define DEFAULT_OTLP_SERVICE "mesh"

#endif
