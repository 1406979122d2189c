/* Shares parsed CA files among the connections of libcurl. */
#ifndef BASE_WEB_WEB_TRUST_H
#define BASE_WEB_WEB_TRUST_H

/* Makes a new libcurl handle use the shared cache of CA certificates, if libcurl and Mesh use the same OpenSSL. */
void web_trust_attach(void *easy);

#endif
