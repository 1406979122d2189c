/* mesh certificates: what a first cluster with TLS needs. An authority, if there is none in the folder, and for each
 * host a certificate, its key, and the file that BEAM nodes there are started with. Whoever has an authority of their
 * own needs none of it. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/config/certificate.h"
#include "cli/config/verb.h"
#include "cli/text/words.h"

enum {
    CLI_CERTIFICATES_PATH = 4096,
    CLI_CERTIFICATES_HOSTS = 1024,
    CLI_CERTIFICATES_DAYS = 365,
    CLI_CERTIFICATES_DAYS_MAX = 3650,
};

struct cli_certificates {
    char folder[CLI_CERTIFICATES_PATH - 512]; /* absolute: BEAM nodes are started anywhere */
    int days;
    const char *hosts[CLI_CERTIFICATES_HOSTS];
    size_t count;
};

static void cli_certificates_help(FILE *to)
{
    fputs("\nWrites, for each HOST, HOST.pem and HOST.key: the certificate of the nodes there, and its key. The "
          "first time\n"
          "it also makes an authority, which signs them: ca.pem, which every node gets, and ca.key, which stays where "
          "you\n"
          "run this. HOST is the part behind the @ in the names of nodes, a name or an address; others of the same "
          "machine\n"
          "may follow it, with commas. HOST.conf is for BEAM nodes. Made again, a certificate takes the place of the "
          "old\n"
          "one, and running nodes read it.\n\n"
          "  --folder FOLDER  where the files are (default: here)\n"
          "  --days N         the certificates of hosts are valid for so long (default: 365)\n",
          to);
}

/* ---- files ------------------------------------------------------------------------------------------------------- */

static const char *cli_certificates_path(const struct cli_certificates *c, const char *name, const char *ending,
                                         char path[CLI_CERTIFICATES_PATH])
{
    snprintf(path, CLI_CERTIFICATES_PATH, "%s/%.*s%s", c->folder, (int)strcspn(name, ","), name, ending);
    return path;
}

static int cli_certificates_fail(const char *why)
{
    fprintf(stderr, "mesh certificates: %s\n", why);
    return EXIT_FAILED;
}

/* What erl takes as -ssl_dist_optfile. */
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
        return cli_certificates_fail("ca.key is there, and ca.pem is not: move it away for a new authority");
    if (!certificate_make_authority(cert, key, &reason))
        return cli_certificates_fail(reason.text);
    printf("%s   the authority, for every node\n%s   its key: whoever has it can join\n", cert, key);
    return EXIT_DONE;
}

static int cli_certificates_make(const struct cli_certificates *c, const char *host)
{
    char ca[CLI_CERTIFICATES_PATH], ca_key[CLI_CERTIFICATES_PATH], cert[CLI_CERTIFICATES_PATH],
        key[CLI_CERTIFICATES_PATH], conf[CLI_CERTIFICATES_PATH];
    const struct certificate_order order = {.names = host,
                                            .days = c->days,
                                            .authority_cert = cli_certificates_path(c, "ca", ".pem", ca),
                                            .authority_key = cli_certificates_path(c, "ca", ".key", ca_key)};
    mesh_reason reason;
    cli_certificates_path(c, host, ".pem", cert);
    cli_certificates_path(c, host, ".key", key);
    cli_certificates_path(c, host, ".conf", conf);
    if (!certificate_make(&order, cert, key, &reason))
        return cli_certificates_fail(reason.text);
    if (!cli_certificates_write_conf(conf, cert, key, ca)) {
        snprintf(reason.text, sizeof reason.text, "%.200s: %s", conf, strerror(errno));
        return cli_certificates_fail(reason.text);
    }
    printf("%s\n%s\n%s\n", cert, key, conf);
    return EXIT_DONE;
}

/* ---- the command line -------------------------------------------------------------------------------------------- */

static int cli_certificates_take_host(struct cli_certificates *c, const char *host)
{
    char quote[QUOTE_SIZE];
    /* They become names of files, beside those of the authority, and stand in texts that Erlang reads. */
    if (strcmp(host, "ca") == 0 || strncmp(host, "ca,", 3) == 0 || strchr(".,*", host[0]) != NULL ||
        host[strspn(host, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                          "0123456789.-_:,*")] != '\0' ||
        strcspn(host, ",") > 255)
        return verb_misuse(&verb_certificates, "expected names or addresses of a host, got %s",
                           words_quote(host, strlen(host), quote, sizeof quote));
    if (c->count == CLI_CERTIFICATES_HOSTS)
        return verb_misuse(&verb_certificates, "expected at most %d hosts", CLI_CERTIFICATES_HOSTS);
    c->hosts[c->count++] = host;
    return EXIT_DONE;
}

static int cli_certificates_take_days(struct cli_certificates *c, const char *value)
{
    char *end;
    const long days = value != NULL ? strtol(value, &end, 10) : 0;
    if (days < 1 || days > CLI_CERTIFICATES_DAYS_MAX || *end != '\0')
        return verb_misuse(&verb_certificates, "--days: expected a number, 1 to %d", CLI_CERTIFICATES_DAYS_MAX);
    c->days = (int)days;
    return EXIT_DONE;
}

static int cli_certificates_take_folder(struct cli_certificates *c, const char *value)
{
    char path[CLI_CERTIFICATES_PATH];
    if (value == NULL)
        return verb_misuse(&verb_certificates, "--folder: expected a value");
    if (realpath(value, path) == NULL) {
        fprintf(stderr, "mesh certificates: --folder: %s: %s\n", value, strerror(errno));
        return EXIT_FAILED;
    }
    if (strlen(path) >= sizeof c->folder || strpbrk(path, "\"\\") != NULL)
        return verb_misuse(&verb_certificates, "--folder: expected a shorter path, without quotation marks");
    memcpy(c->folder, path, strlen(path) + 1);
    return EXIT_DONE;
}

static int cli_certificates_take(struct cli_certificates *c, struct args *args)
{
    static const char *const flags[] = {"folder", "days", NULL};
    struct arg arg;
    int code = cli_certificates_take_folder(c, ".");
    while (code == EXIT_DONE && args_next(args, &arg)) {
        if (arg.flag[0] == '\0')
            code = cli_certificates_take_host(c, arg.word);
        else if (strcmp(arg.flag, "folder") == 0)
            code = cli_certificates_take_folder(c, args_value(args, &arg));
        else if (strcmp(arg.flag, "days") == 0)
            code = cli_certificates_take_days(c, args_value(args, &arg));
        else
            code = verb_unknown_flag(&verb_certificates, &arg, flags, false);
    }
    if (code == EXIT_DONE && c->count == 0)
        return verb_misuse(&verb_certificates, "expected a host");
    return code;
}

static int cli_certificates_run(struct args *args)
{
    struct cli_certificates c = {.days = CLI_CERTIFICATES_DAYS};
    int code = cli_certificates_take(&c, args);
    if (code == EXIT_DONE)
        code = cli_certificates_make_authority(&c);
    for (size_t i = 0; i < c.count && code == EXIT_DONE; i++)
        code = cli_certificates_make(&c, c.hosts[i]);
    return verb_end(&verb_certificates, code);
}

const struct verb verb_certificates = {.name = "certificates",
                                       .words = "HOST[,NAME]... [--folder FOLDER] [--days N]",
                                       .summary = "Make the certificates that the nodes of a cluster show each other",
                                       .help = cli_certificates_help,
                                       .run = cli_certificates_run};
