/* Real DNS server for tests (Debian's dnsmasq), on a reserved port of 127.0.0.1. The test can change its records. */
#ifndef TESTS_SYSTEM_DISCOVERY_DNSMASQ_H
#define TESTS_SYSTEM_DISCOVERY_DNSMASQ_H

#include <stdint.h>
#include <sys/types.h>

struct dnsmasq {
    pid_t pid; /* 0 if the server is not running */
    uint16_t port;
    int kept;            /* a socket that reserves the port */
    char server[32];     /* the address, in the form of the option `server` */
    char hosts_path[64]; /* the file with its records, in the format of /etc/hosts */
};

/* Chooses the port, without starting the server. All these functions fail the test on an error. */
void dnsmasq_open(struct dnsmasq *d);

/* Starts the server and waits until it answers. `more` is NULL or a NULL-terminated list of further options. */
void dnsmasq_start(struct dnsmasq *d, const char *const *more);

/* Replaces the lines of the hosts file. A running server reads them a little later. */
void dnsmasq_hosts(struct dnsmasq *d, const char *lines);

/* Pauses the server with SIGSTOP, so that it does not answer, or resumes it. */
void dnsmasq_silence(struct dnsmasq *d, int silent);

/* Stops the server, and waits until it has exited. */
void dnsmasq_stop(struct dnsmasq *d);

/* Stops the server if it is running, and removes its hosts file. */
void dnsmasq_close(struct dnsmasq *d);

#endif
