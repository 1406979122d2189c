/* What a text among the settings has to look like. Pure. */
#ifndef CLI_TEXT_FORMS_H
#define CLI_TEXT_FORMS_H

#include <stdbool.h>
#include <stddef.h>

#define FORM_TEXT_MAX_BYTES 4096u
#define FORM_NAME_MAX_BYTES 255u

/* What a text must look like, beside being 1 to FORM_TEXT_MAX_BYTES of UTF-8 without control characters. */
enum setting_form {
    FORM_ANY,
    FORM_PATH, /* of a file; also the address of a database, which looks like none */
    FORM_HALF, /* a node's name, with or without its host */
    FORM_FULL, /* a node's full name */
    FORM_IPV4,
    FORM_ADDRESS, /* of IPv4 or IPv6 */
    FORM_LABEL,   /* one label of a name in DNS, and what stands before the @ of a node's name */
    FORM_DOMAIN,  /* labels and dots */
    FORM_SERVER,  /* ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT */
    FORM_COOKIE,  /* printable ASCII, at most 255 characters */
    FORM_ENDPOINT,
    FORM_RIGHT,  /* CAPABILITY=NAME */
    FORM_URL,    /* of HTTP or HTTPS, without a user */
    FORM_HEADER, /* of HTTP: NAME: VALUE */
};

/* Whether len bytes of anything have it. */
bool form_fits(enum setting_form form, const char *text, size_t len);

/* 1 to FORM_TEXT_MAX_BYTES of UTF-8 without control characters. */
bool form_is_text(const char *text, size_t len);

/* An address of FORM_ADDRESS as a socket wants it: without the brackets of [::1], and 127.0.0.1 for localhost. */
void form_plain_address(const char **text, size_t *len);

/* The form in words, for "expected ...". */
const char *form_expected(enum setting_form form);

#endif
