/* The report (mesh_report_set) in which a gateway describes its clients, for the findings and the dashboard:
 *
 *    sockets, joins           the current numbers
 *    span_ms                  the time that the next six cover: the last 30 to 40 s, or since the start
 *    opened, peak             sockets that were opened, and the most that were open at once
 *    identified               requests and sockets of the public port whose token, or lack of one, was accepted
 *    refused, limits          [%{reason, count}], with the labels of mesh_public_refused_total and of the socket limits
 *    refused_clients          an estimate of how many clients those refusals have met
 *    subjects                 the busiest: gateway/http/subjects.h
 *    key_problem              why the keys of tokens cannot be read or fetched, or ""
 *    settings                 a digest of the keys in the key file
 */
#ifndef GATEWAY_PORTS_CLIENT_REPORT_H
#define GATEWAY_PORTS_CLIENT_REPORT_H

#include "gateway/ports/public_port.h"

enum { CLIENT_REPORT_SAMPLES = 4, CLIENT_REPORT_SAMPLE_MS = 10000 };

/* Set the first three fields, and zero the rest. One thread uses it. */
struct client_report {
    struct ws_server *sockets;
    struct public_port *port; /* `port` and `server` are NULL without a public address */
    const struct http_server *server;
    mesh_reason key_problem;
    struct client_report_sample {
        uint64_t at_ms, opened, identified, refused[PUBLIC_REFUSALS], limits[WS_LIMITS_COUNT];
        uint64_t peak;                /* the most sockets that were open at once since at_ms */
    } samples[CLIENT_REPORT_SAMPLES]; /* the newest first */
};

/* Builds the report in an empty buffer. Call it once a second. Errors: MESH_ENOMEM. */
int client_report_build(struct client_report *report, uint64_t now_ms, mesh_buf *out);

#endif
