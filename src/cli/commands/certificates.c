/* mesh certificates: sets up TLS for users without their own certificate authority (CA). Creates a CA unless the
 * directory has one and, for each host, a certificate, a key and a TLS options file for BEAM nodes. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/config/certificate.h"
#include "cli/config/command.h"
#include "cli/text/text.h"

enum {
    CLI_CERTIFICATES_PATH = 4096,
    CLI_CERTIFICATES_HOSTS = 1024,
    CLI_CERTIFICATES_DAYS = 365,
    CLI_CERTIFICATES_DAYS_MAX = 3650,
};

struct cli_certificates {
    char folder[CLI_CERTIFICATES_PATH - 512]; /* absolute, because the .conf files refer to it */
    int days;
    const char *hosts[CLI_CERTIFICATES_HOSTS];
    size_t count;
};

static void cli_certificates_help(FILE *to)
{
    fputs("\nFor each HOST, writes a certificate (HOST.pem), its key (HOST.key) and TLS options for BEAM nodes\n"
          "(HOST.conf). The first run also creates a certificate authority (CA): copy ca.pem to every node and keep\n"
          "ca.key private. HOST is the name or address after the @ in node names; add other names of the same machine\n"
          "with commas. Running the command again replaces the certificate, and running nodes reload it.\n\n"
          "  --folder FOLDER  directory for the files (default: the current directory)\n"
          "  --days N         validity period of the host certificates (default: 365)\n",
          to);
}

static const char *cli_certificates_path(const struct cli_certificates *c, const char *name, const char *suffix,
                                         char path[CLI_CERTIFICATES_PATH])
{
    snprintf(path, CLI_CERTIFICATES_PATH, "%s/%.*s%s", c->folder, (int)strcspn(name, ","), name, suffix);
    return path;
}

static int cli_certificates_fail(const char *why)
{
    fprintf(stderr, "mesh certificates: %s\n", why);
    return EXIT_FAILED;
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
        return cli_certificates_fail("ca.key exists but ca.pem is missing; move ca.key away to create a new CA");
    if (!certificate_make_authority(cert, key, &reason))
        return cli_certificates_fail(reason.text);
    printf("%s   CA certificate: copy it to every node\n%s   CA key: keep it secret, it grants access to the cluster\n",
           cert, key);
    return EXIT_DONE;
}

static int cli_certificates_make(const struct cli_certificates *c, const char *host)
{
    char ca[CLI_CERTIFICATES_PATH], ca_key[CLI_CERTIFICATES_PATH], cert[CLI_CERTIFICATES_PATH],
        key[CLI_CERTIFICATES_PATH], conf[CLI_CERTIFICATES_PATH];
    const struct certificate_request request = {.names = host,
                                                .days = c->days,
                                                .authority_cert = cli_certificates_path(c, "ca", ".pem", ca),
                                                .authority_key = cli_certificates_path(c, "ca", ".key", ca_key)};
    mesh_reason reason;
    cli_certificates_path(c, host, ".pem", cert);
    cli_certificates_path(c, host, ".key", key);
    cli_certificates_path(c, host, ".conf", conf);
    if (!certificate_make(&request, cert, key, &reason))
        return cli_certificates_fail(reason.text);
    if (!cli_certificates_write_conf(conf, cert, key, ca)) {
        snprintf(reason.text, sizeof reason.text, "%.200s: %s", conf, strerror(errno));
        return cli_certificates_fail(reason.text);
    }
    printf("%s\n%s\n%s\n", cert, key, conf);
    return EXIT_DONE;
}

static int cli_certificates_parse_host(struct cli_certificates *c, const char *host)
{
    char quote[QUOTE_SIZE];
    /* The host becomes a file name next to the CA's files, and appears unescaped in Erlang strings. */
    if (strcmp(host, "ca") == 0 || strncmp(host, "ca,", 3) == 0 || strchr(".,*", host[0]) != NULL ||
        host[strspn(host, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                          "0123456789.-_:,*")] != '\0' ||
        strcspn(host, ",") > 255)
        return command_usage_error(&command_certificates, "expected host names or addresses, got %s",
                                   text_quote(host, strlen(host), quote, sizeof quote));
    if (c->count == CLI_CERTIFICATES_HOSTS)
        return command_usage_error(&command_certificates, "expected at most %d hosts", CLI_CERTIFICATES_HOSTS);
    c->hosts[c->count++] = host;
    return EXIT_DONE;
}

static int cli_certificates_parse_days(struct cli_certificates *c, const char *value)
{
    char *end;
    const long days = value != NULL ? strtol(value, &end, 10) : 0;
    if (days < 1 || days > CLI_CERTIFICATES_DAYS_MAX || *end != '\0')
        return command_usage_error(&command_certificates, "--days: expected a number from 1 to %d",
                                   CLI_CERTIFICATES_DAYS_MAX);
    c->days = (int)days;
    return EXIT_DONE;
}

static int cli_certificates_parse_folder(struct cli_certificates *c, const char *value)
{
    char path[CLI_CERTIFICATES_PATH];
    if (value == NULL)
        return command_usage_error(&command_certificates, "--folder: expected a value");
    if (realpath(value, path) == NULL) {
        fprintf(stderr, "mesh certificates: --folder: %s: %s\n", value, strerror(errno));
        return EXIT_FAILED;
    }
    if (strlen(path) >= sizeof c->folder || strpbrk(path, "\"\\") != NULL)
        return command_usage_error(&command_certificates, "--folder: expected a shorter path, without quotation marks");
    memcpy(c->folder, path, strlen(path) + 1);
    return EXIT_DONE;
}

static int cli_certificates_parse_args(struct cli_certificates *c, struct args *args)
{
    static const char *const flags[] = {"folder", "days", NULL};
    struct arg arg;
    int code = cli_certificates_parse_folder(c, ".");
    while (code == EXIT_DONE && args_next(args, &arg)) {
        if (arg.flag[0] == '\0')
            code = cli_certificates_parse_host(c, arg.word);
        else if (strcmp(arg.flag, "folder") == 0)
            code = cli_certificates_parse_folder(c, args_value(args, &arg));
        else if (strcmp(arg.flag, "days") == 0)
            code = cli_certificates_parse_days(c, args_value(args, &arg));
        else
            code = command_unknown_flag(&command_certificates, &arg, flags, false);
    }
    if (code == EXIT_DONE && c->count == 0)
        return command_usage_error(&command_certificates, "expected a host");
    return code;
}

static int cli_certificates_run(struct args *args)
{
    struct cli_certificates c = {.days = CLI_CERTIFICATES_DAYS};
    int code = cli_certificates_parse_args(&c, args);
    if (code == EXIT_DONE)
        code = cli_certificates_make_authority(&c);
    for (size_t i = 0; i < c.count && code == EXIT_DONE; i++)
        code = cli_certificates_make(&c, c.hosts[i]);
    return command_finish(&command_certificates, code);
}

const struct command command_certificates = {.name = "certificates",
                                             .words = "HOST[,NAME]... [--folder FOLDER] [--days N]",
                                             .summary = "Create TLS certificates for the nodes of a cluster",
                                             .help = cli_certificates_help,
                                             .run = cli_certificates_run};
