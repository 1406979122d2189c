/* Discovery source (source.h) of the LocalEpmd and ErlangHosts strategies: polls each host's epmd for its nodes. */
#ifndef NET_DISCOVERY_EPMD_POLL_H
#define NET_DISCOVERY_EPMD_POLL_H

#include "net/discovery/hosts_file.h"
#include "net/discovery/strategy.h"

/* A node stays listed for this many polling intervals while epmd is silent. A reply without it removes it at once. */
#define EPMD_POLL_GRACE_INTERVALS 3u

/* Creates a source for 1 to HOSTS_MAX valid hosts, which are copied and all due immediately. It lists NAME@HOST with
 * the host as given. The options must be validated. Free it with source_destroy. */
struct source *epmd_poll_create(struct roster *roster, const mesh_bytes *hosts, size_t count, uint32_t timeout_ms,
                                uint32_t per_second);

/* Returns the name of the host with this index. It is valid as long as the source. */
const char *epmd_poll_host(const struct source *s, size_t host);

/* These two report the result of a query to a host's epmd; call exactly one for each source_action. reply is everything
 * that epmd sent, and need not be valid. */
void epmd_poll_answer(struct source *s, size_t host, mesh_bytes reply, uint64_t now_ms);
void epmd_poll_failed(struct source *s, size_t host, enum dial_verdict verdict, uint64_t now_ms);

#endif
