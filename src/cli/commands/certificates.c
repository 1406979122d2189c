/* mesh certificates: sets up TLS for users without their own certificate authority (CA). Creates a CA unless the
 * directory has one and, for each host, a certificate, a key and a TLS options file for BEAM nodes. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"
#include "cli/config/certificate.h"

enum {
    CLI_CERTIFICATES_PATH = 4096,
    CLI_CERTIFICATES_HOSTS = 1024,
    CLI_CERTIFICATES_DAYS = 365,
    CLI_CERTIFICATES_DAYS_MAX = 3650,
};

struct cli_certificates {
    char folder[CLI_CERTIFICATES_PATH - 512]; /* absolute, because the .conf files refer to it */
    uint32_t days;
    const char *given_folder;
};

static const char cli_certificates_description[] =
    "For each HOST, writes a certificate (HOST.pem), its key (HOST.key) and TLS options for BEAM nodes\n"
    "(HOST.conf). The first run also creates a certificate authority (CA): copy ca.pem to every node and keep\n"
    "ca.key private. HOST is the name or address after the @ in node names; add other names of the same machine\n"
    "with commas. Running the command again replaces the certificate, and running nodes reload it.\n";

static const struct flag cli_certificates_flags[] = {
    {"folder", "FOLDER", "directory for the files (default: the current directory)",
     FLAG_FIELD(struct cli_certificates, given_folder), .last_wins = true},
    {"days", "N", "validity period of the host certificates", FLAG_FIELD(struct cli_certificates, days),
     .max = CLI_CERTIFICATES_DAYS_MAX, .fallback = CLI_CERTIFICATES_DAYS, .last_wins = true},
    {0}};

static const char *cli_certificates_path(const struct cli_certificates *c, const char *name, const char *suffix,
                                         char path[CLI_CERTIFICATES_PATH])
{
    snprintf(path, CLI_CERTIFICATES_PATH, "%s/%.*s%s", c->folder, (int)strcspn(name, ","), name, suffix);
    return path;
}

/* Writes the file for erl's -ssl_dist_optfile. */
static bool cli_certificates_write_conf(const char *path, const char *cert, const char *key, const char *ca)
{
    FILE *f = fopen(path, "we");
    if (f == NULL)
        return false;
    for (int server = 1; server >= 0; server--)
        fprintf(f,
                "%s{%s, [{certfile, \"%s\"},\n"
                "          {keyfile, \"%s\"},\n"
                "          {cacertfile, \"%s\"},\n"
                "          {versions, ['tlsv1.3', 'tlsv1.2']},\n" /* OTP may default to 1.2, and renegotiate */
                "          {verify, verify_peer}%s]}%s\n",
                server ? "[" : " ", server ? "server" : "client", cert, key, ca,
                server ? ",\n          {fail_if_no_peer_cert, true}" : "", server ? "," : "].");
    return fclose(f) == 0;
}

static int cli_certificates_make_authority(const struct cli_certificates *c)
{
    char cert[CLI_CERTIFICATES_PATH], key[CLI_CERTIFICATES_PATH];
    mesh_reason reason;
    cli_certificates_path(c, "ca", ".pem", cert);
    cli_certificates_path(c, "ca", ".key", key);
    if (access(cert, F_OK) == 0)
        return EXIT_DONE;
    if (access(key, F_OK) == 0)
        return command_fail(&command_certificates,
                            "ca.key exists but ca.pem is missing; move ca.key away to create a new CA");
    if (!certificate_make_authority(cert, key, &reason))
        return command_fail(&command_certificates, "%s", reason.text);
    printf("%s   CA certificate: copy it to every node\n%s   CA key: keep it secret, it grants access to the cluster\n",
           cert, key);
    return EXIT_DONE;
}

static int cli_certificates_make(const struct cli_certificates *c, const char *host)
{
    char ca[CLI_CERTIFICATES_PATH], ca_key[CLI_CERTIFICATES_PATH], cert[CLI_CERTIFICATES_PATH],
        key[CLI_CERTIFICATES_PATH], conf[CLI_CERTIFICATES_PATH];
    const struct certificate_request request = {.names = host,
                                                .days = (int)c->days,
                                                .authority_cert = cli_certificates_path(c, "ca", ".pem", ca),
                                                .authority_key = cli_certificates_path(c, "ca", ".key", ca_key)};
    mesh_reason reason;
    cli_certificates_path(c, host, ".pem", cert);
    cli_certificates_path(c, host, ".key", key);
    cli_certificates_path(c, host, ".conf", conf);
    if (!certificate_make(&request, cert, key, &reason))
        return command_fail(&command_certificates, "%s", reason.text);
    if (!cli_certificates_write_conf(conf, cert, key, ca))
        return command_fail(&command_certificates, "%.200s: %s", conf, strerror(errno));
    printf("%s\n%s\n%s\n", cert, key, conf);
    return EXIT_DONE;
}

/* Whether a host is acceptable. It must be safe as a file name next to the CA's files, and unescaped in an Erlang
 * string. */
static bool cli_certificates_is_host(const char *host)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:,*";
    return strcmp(host, "ca") != 0 && strncmp(host, "ca,", 3) != 0 && strchr(".,*", host[0]) == NULL &&
           host[strspn(host, allowed)] == '\0' && strcspn(host, ",") <= 255;
}

static int cli_certificates_parse_folder(struct cli_certificates *c, const char *value)
{
    char path[CLI_CERTIFICATES_PATH];
    if (realpath(value, path) == NULL)
        return command_fail(&command_certificates, "--folder: %s: %s", value, strerror(errno));
    if (strlen(path) >= sizeof c->folder || strpbrk(path, "\"\\") != NULL)
        return command_usage_error(&command_certificates, "--folder: expected a shorter path, without quotation marks");
    memcpy(c->folder, path, strlen(path) + 1);
    return EXIT_DONE;
}

static int cli_certificates_run(struct invocation *in)
{
    struct cli_certificates *c = in->options;
    for (const char **host = in->words; *host != NULL; host++)
        if (!cli_certificates_is_host(*host))
            return command_bad_value(&command_certificates, *host, "expected host names or addresses");
    int code = cli_certificates_parse_folder(c, c->given_folder != NULL ? c->given_folder : ".");
    if (code == EXIT_DONE)
        code = cli_certificates_make_authority(c);
    for (const char **host = in->words; *host != NULL && code == EXIT_DONE; host++)
        code = cli_certificates_make(c, *host);
    return code;
}

const struct command command_certificates = {
    "certificates",
    "HOST[,NAME]... [--folder FOLDER] [--days N]",
    "Create TLS certificates for the nodes of a cluster",
    cli_certificates_description,
    .words = {.min = 1, .max = CLI_CERTIFICATES_HOSTS, .missing = "a host", .surplus = "expected at most 1024 hosts"},
    .flags = cli_certificates_flags,
    .options_size = sizeof(struct cli_certificates),
    .run = cli_certificates_run};
