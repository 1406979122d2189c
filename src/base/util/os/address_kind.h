/* Decides which engine the address of a store selects. Thread-safe. */
#ifndef BASE_UTIL_OS_ADDRESS_KIND_H
#define BASE_UTIL_OS_ADDRESS_KIND_H

#include <stdbool.h>
#include <stddef.h>

#include <mesh/error.h>

#define ADDRESS_BLANKS " \t\n\r\f\v"
#define ADDRESS_WORD "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
#define ADDRESS_ECTO "ecto://" /* the scheme of a Phoenix application's DATABASE_URL, which libpq does not know */

enum address_kind {
    ADDRESS_FILE,
    ADDRESS_URL,      /* a URL, such as postgresql://db/bank */
    ADDRESS_KEYWORDS, /* libpq's keywords, such as host=db dbname=bank */
    ADDRESS_INVALID,  /* the text resembles a database's address or a variable, and must not become a file */
};

/* Returns the kind of a store's address, and sets *why for ADDRESS_INVALID. It also looks at the working directory,
 * because a file may have any name. */
enum address_kind address_classify(const char *where, mesh_reason *why);

/* Whether the first len bytes of text equal one of the words, in any case. The list ends with NULL. */
bool address_is_one_of(const char *text, size_t len, const char *const *words);

#endif
