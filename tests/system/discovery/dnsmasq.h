/* Real DNS server for tests (Debian's dnsmasq), on a reserved port of 127.0.0.1. The test can change its records. */
#ifndef TESTS_SYSTEM_DISCOVERY_DNSMASQ_H
#define TESTS_SYSTEM_DISCOVERY_DNSMASQ_H

#include <stdint.h>
#include <sys/types.h>

struct dnsmasq {
    pid_t pid; /* 0: it does not run */
    uint16_t port;
    int kept;            /* a socket that keeps it */
    char server[32];     /* as the option `server` has it */
    char hosts_path[64]; /* its addresses, as /etc/hosts */
};

/* Chooses the port and starts no server; a failure ends the test, as in all of these. */
void dnsmasq_open(struct dnsmasq *d);

/* Starts the server and waits until it answers. `more` is NULL or a NULL-terminated list of further options. */
void dnsmasq_start(struct dnsmasq *d, const char *const *more);

/* Replaces the addresses; a server that runs reads them a little later. */
void dnsmasq_hosts(struct dnsmasq *d, const char *lines);

/* Has it say nothing (SIGSTOP), or speak again. */
void dnsmasq_silence(struct dnsmasq *d, int silent);

/* Ends it, and waits for that. */
void dnsmasq_stop(struct dnsmasq *d);

/* Ends it, if it runs, and removes the file. */
void dnsmasq_close(struct dnsmasq *d);

#endif
