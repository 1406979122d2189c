/* Keeps secrets out of messages that repeat what the user wrote. Such text is often malformed, so its syntax cannot
 * tell where a secret ends: everything from the first sign of one is hidden. Pure functions. */
#ifndef CLI_TEXT_SECRETS_H
#define CLI_TEXT_SECRETS_H

#include "cli/text/text.h"

#define SECRETS_HIDDEN "(not shown)"

/* A text in quotes, for an error message. */
struct quoted {
    char text[QUOTE_SIZE];
};

/* Returns the number of leading bytes that may be shown of a URL or a path: it stops before credentials and a query. */
size_t secrets_visible_in_url(const char *text, size_t len);

/* Like secrets_visible_in_url, but it also stops before a URL's path, where webhooks and bots have their key. */
size_t secrets_visible_before_path(const char *text, size_t len);

/* Like secrets_visible_before_path, for any text. It also stops after a word such as "password" or "cookie". */
size_t secrets_visible(const char *text, size_t len);

/* Returns the number of leading bytes that may be shown of a value that may be a URL or a store's address. Other
 * values, such as "token-x", are visible in full. */
size_t secrets_visible_in_value(const char *value);

/* Like text_quote, for the part that secrets_visible allows. */
struct quoted secrets_quote(const char *text, size_t len);

/* Like text_quote, for the part that secrets_visible_in_value allows. */
struct quoted secrets_quote_value(const char *value);

/* Whether the text is a URL with credentials or a query. */
bool secrets_is_private_url(const char *text);

#endif
