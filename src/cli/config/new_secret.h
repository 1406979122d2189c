/* Creates a file with a random secret, such as a cookie or a signing key. */
#ifndef CLI_CONFIG_NEW_SECRET_H
#define CLI_CONFIG_NEW_SECRET_H

#include <sys/types.h>

/* Writes 256 random bits as one line of hexadecimal digits. The file appears complete or not at all, and replaces none,
 * so programs that call this at once all read the same secret afterwards. Returns 0, EEXIST if the file is there
 * already, or another errno. */
int new_secret_create(const char *path, mode_t mode);

#endif
