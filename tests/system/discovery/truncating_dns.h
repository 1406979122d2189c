/* Fake DNS server on loopback whose answers are truncated, even over TCP. Real servers differ here: dnsmasq 2.90 sends
 * the records that fit, and 2.91 sends none. It runs on the test's loop, and answers every query with A records. */
#ifndef TESTS_SYSTEM_DISCOVERY_TRUNCATING_DNS_H
#define TESTS_SYSTEM_DISCOVERY_TRUNCATING_DNS_H

#include <stdbool.h>
#include <stdint.h>

#include <uv.h>

enum { TRUNCATING_DNS_MAX_RECORDS = 4000 };

/* The answer by TCP. By UDP the server always sends a truncated answer without records. */
struct truncating_dns_answer {
    uint32_t first; /* the first address, in host order; the others count up from it */
    unsigned records;
    bool truncated;
    bool no_such_name;
    bool referral; /* the answer names another server instead of giving records */
};

struct truncating_dns {
    struct truncating_dns_answer answer; /* the test may change it at any time */
    char server[32];                     /* ADDRESS:PORT */
    uv_poll_t udp, tcp;
};

void truncating_dns_open(struct truncating_dns *d, uv_loop_t *loop);

/* Closes the server. d must stay valid until the loop has run again. */
void truncating_dns_close(struct truncating_dns *d);

#endif
