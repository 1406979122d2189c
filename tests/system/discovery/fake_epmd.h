/* Fake epmd with scripted replies. It runs on the test's loop, on an ephemeral port of 127.0.0.1. */
#ifndef TESTS_SYSTEM_DISCOVERY_FAKE_EPMD_H
#define TESTS_SYSTEM_DISCOVERY_FAKE_EPMD_H

#include <stdint.h>

#include <uv.h>

enum fake_epmd_mode {
    FAKE_ANSWERS, /* replies with `answer`, and then closes */
    FAKE_SILENT,  /* accepts connections, but never replies */
    FAKE_ENDLESS, /* never stops sending lines */
    FAKE_DROPS,   /* closes without replying */
};

struct fake_epmd {
    uv_tcp_t server;
    uint16_t port;
    enum fake_epmd_mode mode;
    const char *answer; /* the lines of the reply, without the port that precedes them */
    unsigned requests;  /* the number of valid requests received */
    unsigned open;      /* the number of open connections */
    uint64_t sent;      /* the number of bytes written successfully */
};

/* Starts to listen. Fails the test on an error. */
void fake_epmd_open(struct fake_epmd *epmd, uv_loop_t *loop, enum fake_epmd_mode mode, const char *answer);

/* Closes the server. The loop must run once more afterwards. Connections end when their clients close them. */
void fake_epmd_close(struct fake_epmd *epmd);

#endif
