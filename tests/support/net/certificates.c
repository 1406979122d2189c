/* Generation of test certificates with the OpenSSL library. Running a program for each would dominate the test time. */
#include "support/net/certificates.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <unistd.h>

#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509v3.h>

#include "support/check.h"

static char folder[64];

static void clean_up(void)
{
    char path[sizeof folder + 256];
    DIR *d = opendir(folder);
    for (const struct dirent *e; d != NULL && (e = readdir(d)) != NULL;) {
        snprintf(path, sizeof path, "%s/%s", folder, e->d_name);
        unlink(path);
    }
    if (d != NULL)
        closedir(d);
    rmdir(folder);
}

void certificates_begin(void)
{
    const char *tmp = getenv("TMPDIR");
    snprintf(folder, sizeof folder, "%s/mesh-tls.XXXXXX", tmp != NULL && strlen(tmp) < 40 ? tmp : "/tmp");
    assert_non_null(mkdtemp(folder));
    atexit(clean_up);
}

const char *certificates_path(const char *file, char path[CERTIFICATES_PATH])
{
    assert_true(snprintf(path, CERTIFICATES_PATH, "%s/%s", folder, file) < CERTIFICATES_PATH);
    return path;
}

static FILE *open_file(const char *name, const char *ending, const char *mode)
{
    char file[32], path[CERTIFICATES_PATH];
    snprintf(file, sizeof file, "%s.%s", name, ending);
    FILE *f = fopen(certificates_path(file, path), mode);
    assert_non_null(f);
    return f;
}

static void add_extension(X509 *certificate, X509 *issuer, int which, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, which, value);
    assert_non_null(extension);
    assert_int_equal(X509_add_ext(certificate, extension, -1), 1);
    X509_EXTENSION_free(extension);
}

static X509 *make(const char *name, EVP_PKEY *key, int from_days, int until_days)
{
    static long serial;
    X509 *certificate = X509_new();
    assert_non_null(certificate);
    X509_set_version(certificate, 2); /* 2 stands for X.509 version 3 */
    ASN1_INTEGER_set(X509_get_serialNumber(certificate), ++serial);
    X509_time_adj_ex(X509_getm_notBefore(certificate), from_days, 0, NULL);
    X509_time_adj_ex(X509_getm_notAfter(certificate), until_days, 0, NULL);
    X509_set_pubkey(certificate, key);
    X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_UTF8, (const unsigned char *)name, -1,
                               -1, 0);
    return certificate;
}

static EVP_PKEY *read_key(const char *name)
{
    FILE *f = open_file(name, "key", "r");
    EVP_PKEY *key = PEM_read_PrivateKey(f, NULL, NULL, NULL);
    fclose(f);
    return key;
}

static X509 *read_certificate(const char *name)
{
    FILE *f = open_file(name, "pem", "r");
    X509 *certificate = PEM_read_X509(f, NULL, NULL, NULL);
    fclose(f);
    return certificate;
}

static void add_extensions(const struct certificates_spec *spec, X509 *certificate, X509 *issuer)
{
    char names[300];
    unsigned char address[16];
    if (spec->key_usage != NULL)
        add_extension(certificate, issuer, NID_key_usage, spec->key_usage);
    if (spec->extended_key_usage != NULL)
        add_extension(certificate, issuer, NID_ext_key_usage, spec->extended_key_usage);
    if (spec->host == NULL) {
        add_extension(certificate, issuer, NID_basic_constraints, "critical,CA:TRUE");
        add_extension(certificate, issuer, NID_subject_key_identifier, "hash");
        return;
    }
    /* OTP looks for an IP address among the DNS names, so an address is listed in both forms. */
    const bool is_address = inet_pton(AF_INET, spec->host, address) == 1, has_other = spec->other != NULL;
    snprintf(names, sizeof names, "DNS:%s%s%s%s%s", spec->host, is_address ? ",IP:" : "", is_address ? spec->host : "",
             has_other ? ",DNS:" : "", has_other ? spec->other : "");
    add_extension(certificate, issuer, NID_subject_alt_name, names);
}

static EVP_PKEY *make_key(const struct certificates_spec *spec)
{
    if (spec->rsa_bits != 0)
        return EVP_RSA_gen(spec->rsa_bits);
    if (spec->curve != NULL && strcmp(spec->curve, "ED25519") == 0)
        return EVP_PKEY_Q_keygen(NULL, NULL, spec->curve);
    return EVP_EC_gen(spec->curve != NULL ? spec->curve : "P-256");
}

void certificates_make(const struct certificates_spec *spec)
{
    static char password[] = "password";
    EVP_PKEY *key = spec->key_of != NULL ? read_key(spec->key_of) : make_key(spec);
    X509 *certificate = make(spec->key_of != NULL ? spec->key_of : spec->name, key, spec->from_days, spec->until_days);
    X509 *issuer = spec->issuer != NULL ? read_certificate(spec->issuer) : NULL;
    EVP_PKEY *by = spec->issuer != NULL ? read_key(spec->issuer) : NULL;
    add_extensions(spec, certificate, issuer != NULL ? issuer : certificate);
    X509_set_issuer_name(certificate, X509_get_subject_name(issuer != NULL ? issuer : certificate));
    assert_true(X509_sign(certificate, by != NULL ? by : key, EVP_sha256()) > 0);
    FILE *f = open_file(spec->name, "pem", "w");
    assert_int_equal(PEM_write_X509(f, certificate), 1);
    fclose(f);
    f = open_file(spec->name, "key", "w");
    assert_int_equal(PEM_write_PrivateKey(f, key, spec->encrypted ? EVP_aes_128_cbc() : NULL, NULL, 0, NULL, password),
                     1);
    fclose(f);
    X509_free(certificate);
    X509_free(issuer);
    EVP_PKEY_free(key);
    EVP_PKEY_free(by);
}

void certificates_authority(const char *name)
{
    certificates_make(&(struct certificates_spec){.name = name, .from_days = -1, .until_days = 1000});
}

void certificates_host(const char *name, const char *host, const char *authority, int from_days, int until_days)
{
    certificates_named(name, host, NULL, authority, from_days, until_days);
}

void certificates_named(const char *name, const char *host, const char *other, const char *authority, int from_days,
                        int until_days)
{
    certificates_make(&(struct certificates_spec){.name = name,
                                                  .host = host,
                                                  .other = other,
                                                  .issuer = authority,
                                                  .from_days = from_days,
                                                  .until_days = until_days});
}

static void append_file(FILE *to, const char *file)
{
    char path[CERTIFICATES_PATH], content[8192];
    FILE *from = fopen(certificates_path(file, path), "r");
    assert_non_null(from);
    const size_t len = fread(content, 1, sizeof content, from);
    assert_int_equal(fwrite(content, 1, len, to), len);
    fclose(from);
}

void certificates_join(const char *file, const char *first, const char *second)
{
    char path[CERTIFICATES_PATH], fresh[CERTIFICATES_PATH];
    FILE *to = fopen(certificates_path("fresh", fresh), "w");
    assert_non_null(to);
    append_file(to, first);
    if (second != NULL)
        append_file(to, second);
    fclose(to);
    assert_int_equal(rename(fresh, certificates_path(file, path)), 0);
}

void certificates_replace(const char *file, const char *by)
{
    certificates_join(file, by, NULL);
}

void certificates_use(struct net_options *options, const char *name, const char *authority)
{
    static char paths[96][CERTIFICATES_PATH];
    static int used;
    char file[32];
    assert_true(used + 3 <= 96);
    snprintf(file, sizeof file, "%s.pem", name);
    options->tls_cert = certificates_path(file, paths[used++]);
    snprintf(file, sizeof file, "%s.key", name);
    options->tls_key = certificates_path(file, paths[used++]);
    snprintf(file, sizeof file, "%s.pem", authority);
    options->tls_ca = certificates_path(file, paths[used++]);
}
