/* The times at which a node's TLS certificates expire, and the log messages that announce them: a warning each day of
 * the last four weeks, and then an error each hour. Not thread-safe. Times are seconds since 1970. */
#ifndef NET_DISTRIBUTION_SOCKETS_EXPIRY_IO_H
#define NET_DISTRIBUTION_SOCKETS_EXPIRY_IO_H

#include <stdint.h>

#include "base/util/log/log.h"

enum {
    EXPIRY_HOUR_S = 3600,
    EXPIRY_DAY_S = 24 * EXPIRY_HOUR_S,
    EXPIRY_WARNING_S = 28 * EXPIRY_DAY_S, /* warnings start only after tools commonly renew, at 30 days before expiry */
};

enum expiry_part {
    EXPIRY_CERTIFICATE,
    EXPIRY_CHAIN, /* the intermediate certificate that expires first */
    EXPIRY_CA,
    EXPIRY_PARTS
};

struct expiry {
    int64_t at_s;     /* when the certificate expires; 0: there is no such certificate */
    int64_t logged_s; /* when the expiry was last logged; 0: not yet */
    char subject[128];
};

/* Logs the messages that are due at now_s. */
void expiry_announce(struct expiry parts[EXPIRY_PARTS], struct logger *logger, int64_t now_s);

/* Formats a time as 2027-01-31T12:00:00Z, and returns out. */
#define EXPIRY_TIME_BYTES 32
const char *expiry_format_time(int64_t time_s, char out[EXPIRY_TIME_BYTES]);

#endif
