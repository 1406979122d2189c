/* Discovery sources (source.h) of libcluster's strategies that rely on epmd. */
#ifndef NET_DISCOVERY_EPMD_SOURCES_H
#define NET_DISCOVERY_EPMD_SOURCES_H

#include <stdbool.h>

#include <mesh/bytes.h>

#include "net/discovery/strategy.h"

/* ---- epmd_poll.c: LocalEpmd and ErlangHosts, which poll each host's epmd for its nodes ---- */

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

/* ---- epmd_list_io.c: Epmd, a fixed list of nodes ---- */

/* Creates a source from validated options, with all names due immediately. Duplicates and this node's name are ignored.
 * Free it with source_destroy. */
struct source *epmd_list_create(struct roster *roster, const mesh_epmd_list_options *options, uint64_t now_ms);

#endif
