/* The setting of a hook, PATH=CAPABILITY:MODULE:ID, such as "/hooks/pay/{id}=billing:Customer:{id}". Pure functions.
 *
 * A segment is a text or a placeholder. The first is a text, so it alone decides on a conflict with a route. */
#ifndef GATEWAY_PORTS_HOOK_RULE_H
#define GATEWAY_PORTS_HOOK_RULE_H

#include "gateway/http/head.h"

enum { HOOK_RULE_MAX_BYTES = 1024 };

/* A parsed hook. Its fields point into the text of the setting. */
struct hook_rule {
    mesh_bytes path, capability, module, id;
};

/* Returns NULL, or a description of the error in the setting. */
const char *hook_rule_parse(const char *text, struct hook_rule *out);

/* Checks a list of settings, also against the routes of the public port, and with on_http those of the private one.
 * Returns false with a reason. */
bool hook_rule_check_all(const char *const *texts, size_t count, bool on_http, mesh_reason *reason);

/* Returns the first rule that matches a raw path, or NULL. */
const struct hook_rule *hook_rule_find(const struct hook_rule *rules, size_t count, const char *path);

/* Sets the process of a path that the rule matches.
 * Errors: MESH_EINVAL (bad percent escape), MESH_EBADID (the id is too long). */
int hook_rule_resolve(const struct hook_rule *rule, const char *path, struct target *out);

#endif
