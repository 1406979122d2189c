/* Discovery sources (source.h) of libcluster's strategies that rely on epmd. */
#ifndef NET_DISCOVERY_EPMD_SOURCES_H
#define NET_DISCOVERY_EPMD_SOURCES_H

#include <stdbool.h>

#include <mesh/bytes.h>

#include "net/discovery/strategy.h"

/* ---- hosts_file.c: the parser of .hosts.erlang ---- */

#define HOSTS_FILE_MAX_BYTES 65536u
#define HOSTS_MAX 128u
#define HOST_MAX_BYTES 250u /* leaves room for NAME@ in a node name */

/* Sets hosts to *count views into text, in order and without duplicates. Returns MESH_EINVAL for a syntax error, no
 * hosts, more than HOSTS_MAX, or more than HOSTS_FILE_MAX_BYTES. *line (1-based) and the static string *expected then
 * describe the error. */
int hosts_file_parse(mesh_bytes text, mesh_bytes hosts[HOSTS_MAX], size_t *count, size_t *line, const char **expected);

/* Whether text is a valid host of 1 to HOST_MAX_BYTES bytes. */
bool hosts_file_valid(mesh_bytes text);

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
