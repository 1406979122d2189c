/* Test certificates, generated at run time in a temporary folder. */
#ifndef TESTS_UNIT_DISTRIBUTION_CERTIFICATES_H
#define TESTS_UNIT_DISTRIBUTION_CERTIFICATES_H

#include "distribution/net.h"

enum { CERTIFICATES_PATH = 96 };

/* Makes the folder, which is emptied and removed at the end of the program. */
void certificates_begin(void);

/* An authority that signs others: NAME.pem and NAME.key in the folder. */
void certificates_authority(const char *name);

/* The same for a host, a name or an address, signed by an authority; valid from and until so many days from now. */
void certificates_host(const char *name, const char *host, const char *authority, int from_days, int until_days);

/* The same with another name beside the host; NULL: none. */
void certificates_named(const char *name, const char *host, const char *other, const char *authority, int from_days,
                        int until_days);

/* The path of a file in the folder, such as "a.pem". */
const char *certificates_path(const char *file, char path[CERTIFICATES_PATH]);

/* One file of the folder in the place of another, at once, as tools that renew certificates do it. */
void certificates_replace(const char *file, const char *by);

/* Has a net prove itself by NAME.pem, and trust AUTHORITY.pem. The texts last until the program ends. */
void certificates_use(struct net_options *options, const char *name, const char *authority);

#endif
