/* The address of a store: which engine it selects, and how it is shown without its secrets. Thread-safe. */
#ifndef STORE_ADDRESS_H
#define STORE_ADDRESS_H

#include <stdbool.h>

#include <mesh/error.h>
#include <mesh/term.h>

enum address_kind {
    ADDRESS_FILE,
    ADDRESS_URL,      /* postgresql://db/bank */
    ADDRESS_KEYWORDS, /* host=db dbname=bank */
    ADDRESS_INVALID,  /* it resembles a database's, and must not become a file */
};

/* Looks at the working directory, because a file may have any name. Fills why for ADDRESS_INVALID. */
enum address_kind address_classify(const char *where, mesh_reason *why);

/* Whether a part of an address may contain a secret with its keyword, as in "password=". */
bool address_mentions_secret(const char *text);

/* Validates an address without opening it, and appends it to `shown` with its secrets replaced. libpq's verdict counts
 * if libpq is installed. Errors: MESH_EINVAL, which fills why, and MESH_ENOMEM. */
int address_check(const char *where, mesh_buf *shown, mesh_reason *why);

/* Checks the files of a store without opening it. Errors: MESH_EINVAL, which fills why. After MESH_OK, why has a
 * warning or is unchanged. */
int address_check_files(const char *where, mesh_reason *why);

#endif
