/* Prepares the c-ares channel of one query, and the names that it asks for. Both come from /etc/resolv.conf and other
 * files, so this runs on another thread, and the loop's thread polls for the result. */
#ifndef NET_DISCOVERY_DNS_DNS_CHANNEL_IO_H
#define NET_DISCOVERY_DNS_DNS_CHANNEL_IO_H

#include <ares.h>

#include "net/discovery/dns/dns_query_io.h"
#include "net/discovery/dns/dns_search.h"

struct dns_channel_setup;

/* Starts to set up a channel, and copies the question. on_socket is not called before the channel is used. Returns NULL
 * while too many abandoned set-ups in this OS process are still blocked on the file system. */
struct dns_channel_setup *dns_channel_start(const struct dns_question *question, ares_sock_state_cb on_socket,
                                            void *context);

/* Takes the result of a set-up without waiting, or returns false if it is still running. Frees the set-up, and sets
 * *status to a c-ares status. After ARES_SUCCESS, *names and *channel are set too; the caller destroys the channel. */
bool dns_channel_take(struct dns_channel_setup *setup, int *status, ares_channel *channel,
                      struct dns_search_names *names);

/* Gives up a set-up that dns_channel_take has not freed. */
void dns_channel_abandon(struct dns_channel_setup *setup);

#endif
