/* Lookups in tokens and keys, which are plain terms (base/json/convert.h). Pure functions. */
#ifndef GATEWAY_PORTS_JWT_CLAIMS_H
#define GATEWAY_PORTS_JWT_CLAIMS_H

#include <stdbool.h>

#include <mesh/bytes.h>
#include <mesh/term.h>

/* Finds the member of that name. If there is none, a name such as "a.b" selects the member b of the object a. Either
 * part may have dots itself; the first dot that leads to a member counts. */
bool jwt_claims_find(mesh_term object, mesh_bytes name, mesh_term *value);

/* Returns a member that is a string, or else no bytes. */
mesh_bytes jwt_claims_text(mesh_term object, const char *name);

/* Searches a claim that is a string or an array of strings. Returns 1, 0, or -1 if the claim is neither. */
int jwt_claims_search(mesh_term claim, bool (*matches)(mesh_bytes item, mesh_bytes wanted), mesh_bytes wanted);

/* Whether a claim is that string, or an array of strings that has it. */
bool jwt_claims_lists(mesh_term claim, mesh_bytes wanted);

#endif
