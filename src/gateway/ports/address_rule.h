/* Rules that derive the addresses that a client may reach from its claims, such as "agent:Chat:{sub}". A final '*'
 * stands for any rest. Pure functions.
 *
 * A claim is never substituted into a rule. The id is cut at its next separator, and the claim must equal or list that
 * piece. So no value can act as a wildcard, span a separator or match by a prefix. The separators are '/', and ':' for
 * a module with a rule whose id has one: subjects often contain colons. */
#ifndef GATEWAY_PORTS_ADDRESS_RULE_H
#define GATEWAY_PORTS_ADDRESS_RULE_H

#include "gateway/ports/jwt.h"

/* Checks a rule's *pattern*, which is the part after "CAPABILITY:MODULE:". Returns NULL, or a description of the
 * error. */
const char *address_rule_check(const char *pattern);

/* Whether two valid patterns guard some id by different claims. With "{sub}/x" and "team/{groups}", the subject "team"
 * would reach a group's id. */
bool address_rule_conflicts(const char *a, const char *b);

/* Returns the rule's pattern if the rule is for this "CAPABILITY:MODULE", or else NULL. */
const char *address_rule_pattern(const char *rule, const char *module);

/* Whether any of the rules, which must be valid, lets a client with these claims reach an id. The id may be any
 * bytes. */
bool address_rule_admits(struct jwt_texts rules, mesh_term claims, const char *module, mesh_bytes id);

#endif
