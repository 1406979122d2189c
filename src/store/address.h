/* The address of a store: how it is checked, and shown without its secrets. Thread-safe. */
#ifndef STORE_ADDRESS_H
#define STORE_ADDRESS_H

#include <stdbool.h>

#include <mesh/error.h>
#include <mesh/term.h>

#include "base/util/os/address_kind.h"

/* Whether a part of an address may contain a secret with its keyword, as in "password=". */
bool address_mentions_secret(const char *text);

/* Validates an address without opening it, and appends it to `shown` with its secrets replaced. If libpq is installed,
 * it must accept a database's address too. Errors: MESH_EINVAL, which fills why, and MESH_ENOMEM. */
int address_check(const char *where, mesh_buf *shown, mesh_reason *why);

/* Checks the files of a store without opening it. Errors: MESH_EINVAL, which fills why. After MESH_OK, why has a
 * warning or is unchanged. */
int address_check_files(const char *where, mesh_reason *why);

#endif
