/* Certificate generation with OpenSSL. Keys use P-256, which every TLS 1.2 and 1.3 peer supports. A certificate is
 * valid for both server and client authentication, because each node acts as both. */
#include "cli/config/certificate.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <openssl/bn.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/util/os/os_file.h"
#include "base/util/reason.h"

enum { CERTIFICATE_NAMES_MAX_BYTES = 1024, CERTIFICATE_SERIAL_BITS = 127, CERTIFICATE_AUTHORITY_DAYS = 3650 };

static const char certificate_encrypted[] = "the key is encrypted; remove its password with openssl pkey";

static bool certificate_fail(mesh_reason *reason, const char *path, const char *why)
{
    ERR_clear_error();
    return reason_fail(reason, "%s: %s", path, why);
}

static X509 *certificate_read(const char *path)
{
    FILE *f = fopen(path, "re");
    X509 *certificate = f != NULL ? PEM_read_X509(f, NULL, NULL, NULL) : NULL;
    if (f != NULL)
        fclose(f);
    return certificate;
}

/* Refuses to prompt for a password, and notes the request in the bool *asked. */
static int certificate_no_password(char *into, int size, int writing, void *asked) // NOLINT: OpenSSL's form
{
    (void)into, (void)size, (void)writing;
    *(bool *)asked = true;
    return -1;
}

static EVP_PKEY *certificate_read_key(const char *path, bool *encrypted)
{
    FILE *f = fopen(path, "re");
    EVP_PKEY *key = f != NULL ? PEM_read_PrivateKey(f, NULL, certificate_no_password, encrypted) : NULL;
    if (f != NULL)
        fclose(f);
    return key;
}

const char *certificate_why_unusable(const char *cert_path, const char *key_path)
{
    bool encrypted = false;
    FILE *f = fopen(cert_path, "re");
    X509 *certificate = f != NULL ? PEM_read_X509_AUX(f, NULL, certificate_no_password, &encrypted) : NULL;
    if (f != NULL)
        fclose(f);
    EVP_PKEY *key = key_path != NULL ? certificate_read_key(key_path, &encrypted) : NULL;
    const char *why = NULL;
    if (certificate == NULL)
        why = "no certificate found in PEM format";
    else if (key_path != NULL && key == NULL)
        why = encrypted ? certificate_encrypted : "no private key found in PEM format";
    else if (key != NULL && X509_check_private_key(certificate, key) != 1)
        why = "the key does not match the certificate";
    X509_free(certificate);
    EVP_PKEY_free(key);
    ERR_clear_error();
    return why;
}

/* Writes a certificate or a key to PATH.new. Leaves no file on failure. */
static bool certificate_write_draft(const char *path, X509 *certificate, EVP_PKEY *key, char draft[PATH_MAX],
                                    mesh_reason *reason)
{
    if (snprintf(draft, PATH_MAX, "%s.new", path) >= PATH_MAX)
        return certificate_fail(reason, path, strerror(ENAMETOOLONG));
    unlink(draft); /* an existing file would keep its mode */
    const int fd = open(draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, key != NULL ? 0600 : 0644);
    FILE *f = fd >= 0 ? fdopen(fd, "w") : NULL;
    if (f == NULL)
        return certificate_fail(reason, path, strerror(errno));
    const bool written =
        (key != NULL ? PEM_write_PrivateKey(f, key, NULL, NULL, 0, NULL, NULL) : PEM_write_X509(f, certificate)) == 1;
    errno = 0;
    if (fclose(f) == 0 && written)
        return true;
    const char *why = strerror(errno != 0 ? errno : EIO);
    unlink(draft);
    return certificate_fail(reason, path, why);
}

/* Renames the files only when both are complete, so that a failed write leaves the previous pair intact. */
static bool certificate_write(const char *cert_path, X509 *certificate, const char *key_path, EVP_PKEY *key,
                              mesh_reason *reason)
{
    char cert_draft[PATH_MAX], key_draft[PATH_MAX];
    if (!certificate_write_draft(key_path, NULL, key, key_draft, reason))
        return false;
    if (certificate_write_draft(cert_path, certificate, NULL, cert_draft, reason)) {
        const bool has_key = rename(key_draft, key_path) == 0;
        if (has_key && rename(cert_draft, cert_path) == 0)
            return true;
        certificate_fail(reason, has_key ? cert_path : key_path, strerror(errno));
        unlink(cert_draft);
    }
    unlink(key_draft);
    return false;
}

static bool certificate_add_extension(X509 *certificate, X509 *issuer, int which, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, which, value);
    const bool added = extension != NULL && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return added;
}

static bool certificate_set_serial(X509 *certificate)
{
    BIGNUM *number = BN_new();
    const bool set = number != NULL &&
                     BN_rand(number, CERTIFICATE_SERIAL_BITS, BN_RAND_TOP_ANY, BN_RAND_BOTTOM_ANY) == 1 &&
                     BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate)) != NULL;
    BN_free(number);
    return set;
}

/* Creates an unsigned certificate without extensions. It is backdated by a day to tolerate clock skew. */
static X509 *certificate_begin(const char *subject, EVP_PKEY *key, int days)
{
    X509 *certificate = X509_new();
    if (certificate != NULL && X509_set_version(certificate, X509_VERSION_3) == 1 &&
        certificate_set_serial(certificate) &&
        X509_time_adj_ex(X509_getm_notBefore(certificate), -1, 0, NULL) != NULL &&
        X509_time_adj_ex(X509_getm_notAfter(certificate), days, 0, NULL) != NULL &&
        X509_set_pubkey(certificate, key) == 1 &&
        X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_UTF8,
                                   (const unsigned char *)subject, -1, -1, 0) == 1)
        return certificate;
    X509_free(certificate);
    return NULL;
}

static bool certificate_sign(X509 *certificate, X509 *issuer, EVP_PKEY *issuer_key)
{
    return X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1 &&
           certificate_add_extension(certificate, issuer, NID_subject_key_identifier, "hash") &&
           (certificate == issuer ||
            certificate_add_extension(certificate, issuer, NID_authority_key_identifier, "keyid:always")) &&
           X509_sign(certificate, issuer_key, EVP_sha256()) > 0;
}

bool certificate_make_authority(const char *cert_path, const char *key_path, mesh_reason *reason)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *certificate = key != NULL ? certificate_begin("mesh cluster", key, CERTIFICATE_AUTHORITY_DAYS) : NULL;
    bool made = certificate != NULL &&
                certificate_add_extension(certificate, certificate, NID_basic_constraints, "critical,CA:TRUE") &&
                certificate_add_extension(certificate, certificate, NID_key_usage, "critical,keyCertSign,cRLSign") &&
                certificate_sign(certificate, certificate, key);
    if (!made)
        certificate_fail(reason, cert_path, "cannot create the CA certificate");
    made = made && certificate_write(cert_path, certificate, key_path, key, reason);
    X509_free(certificate);
    EVP_PKEY_free(key);
    return made;
}

/* Converts "a,10.0.0.1" to OpenSSL's "DNS:a,DNS:10.0.0.1,IP:10.0.0.1". An address appears twice because OTP looks for
 * it among the DNS names. Returns false if a name is empty or the result is too long. */
static bool certificate_format_names(const char *names, char *out, size_t size)
{
    size_t len = 0;
    for (const char *at = names; len < size; at++) {
        char name[256];
        unsigned char address[16];
        const size_t n = strcspn(at, ",");
        if (n == 0 || n >= sizeof name)
            return false;
        memcpy(name, at, n);
        name[n] = '\0';
        const bool is_address = inet_pton(AF_INET, name, address) == 1 || inet_pton(AF_INET6, name, address) == 1;
        len += (size_t)snprintf(out + len, size - len, "%sDNS:%s%s%s", len > 0 ? "," : "", name,
                                is_address ? ",IP:" : "", is_address ? name : "");
        at += n;
        if (*at == '\0')
            return len < size;
    }
    return false;
}

static X509 *certificate_of_hosts(const struct certificate_request *request, EVP_PKEY *key, X509 *issuer,
                                  EVP_PKEY *issuer_key)
{
    char names[CERTIFICATE_NAMES_MAX_BYTES];
    X509 *certificate = certificate_begin("mesh node", key, request->days);
    if (certificate != NULL && certificate_format_names(request->names, names, sizeof names) &&
        certificate_add_extension(certificate, issuer, NID_subject_alt_name, names) &&
        certificate_add_extension(certificate, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
        certificate_add_extension(certificate, issuer, NID_key_usage, "critical,digitalSignature") &&
        certificate_add_extension(certificate, issuer, NID_ext_key_usage, "serverAuth,clientAuth") &&
        certificate_sign(certificate, issuer, issuer_key))
        return certificate;
    X509_free(certificate);
    return NULL;
}

bool certificate_make(const struct certificate_request *request, const char *cert_path, const char *key_path,
                      mesh_reason *reason)
{
    if (!os_file_check_text(request->authority_cert, request->authority_cert, reason) ||
        !os_file_check_text(request->authority_key, request->authority_key, reason))
        return false;
    X509 *issuer = certificate_read(request->authority_cert), *certificate = NULL;
    bool encrypted = false;
    EVP_PKEY *issuer_key = certificate_read_key(request->authority_key, &encrypted), *key = EVP_EC_gen("P-256");
    bool made = false;
    if (issuer == NULL)
        certificate_fail(reason, request->authority_cert, "cannot read a certificate from this file");
    else if (encrypted)
        certificate_fail(reason, request->authority_key, certificate_encrypted);
    else if (issuer_key == NULL || X509_check_private_key(issuer, issuer_key) != 1)
        certificate_fail(reason, request->authority_key, "not the private key of the CA");
    else if (key == NULL || (certificate = certificate_of_hosts(request, key, issuer, issuer_key)) == NULL)
        certificate_fail(reason, request->names, "cannot create a certificate for these names");
    else
        made = certificate_write(cert_path, certificate, key_path, key, reason);
    X509_free(certificate);
    X509_free(issuer);
    EVP_PKEY_free(key);
    EVP_PKEY_free(issuer_key);
    return made;
}

/* Finds the first IP address or DNS name that is not a wildcard. */
static bool certificate_first_name(const GENERAL_NAMES *names, char *host, size_t size)
{
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        const unsigned char *text = ASN1_STRING_get0_data(name->d.ia5);
        const int len = ASN1_STRING_length(name->d.ia5);
        if (name->type == GEN_DNS && len > 0 && text[0] != '*')
            return snprintf(host, size, "%.*s", len, (const char *)text) < (int)size;
        if (name->type == GEN_IPADD && (len == 4 || len == 16))
            return inet_ntop(len == 4 ? AF_INET : AF_INET6, text, host, (socklen_t)size) != NULL;
    }
    return false;
}

bool certificate_read_host(const char *cert_path, const char *preferred, char *host, size_t size)
{
    X509 *certificate = certificate_read(cert_path);
    bool found = certificate != NULL && (X509_check_ip_asc(certificate, preferred, 0) == 1 ||
                                         X509_check_host(certificate, preferred, 0, 0, NULL) == 1);
    if (found)
        found = snprintf(host, size, "%s", preferred) < (int)size;
    else if (certificate != NULL) {
        GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
        found = certificate_first_name(names, host, size);
        GENERAL_NAMES_free(names);
    }
    X509_free(certificate);
    ERR_clear_error();
    return found;
}
