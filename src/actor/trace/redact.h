/* Keeps the credentials of a trace collector out of the log. */
#ifndef ACTOR_TRACE_REDACT_H
#define ACTOR_TRACE_REDACT_H

#include <stddef.h>

struct trace_config;

/* Removes credentials from a collector's message, which may quote the request, before it is logged. Overwrites with
 * asterisks each word of a header's value or of the URL, and each part of 8 bytes or more of one, so that a shortened
 * quotation is covered too. len is at most OTLP_MESSAGE_BYTES. */
void redact_secrets(const struct trace_config *config, char *text, size_t len);

#endif
