/* Tests which addresses select a file or PostgreSQL, and that no password is shown. Nothing connects. */
#include "store/address.h"

#include <dirent.h>
#include <dlfcn.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include <mesh/admin.h>

#include "base/util/log/log.h"
#include "store/postgres/postgres_hosts.h"
#include "store/postgres/pq.h"
#include "support/check.h"
#include "support/store/folder.h"
#include "support/store/steps.h"

static int enter_folder(void **state)
{
    return folder_make(state) == 0 ? chdir(folder_path("")) : -1;
}

FIXTURE(enter_folder, folder_remove)

static void assert_kind(const char *const *addresses, enum address_kind kind)
{
    for (; *addresses != NULL; addresses++)
        if (address_classify(*addresses, &(mesh_reason){""}) != kind)
            fail_msg("\"%s\" is not of kind %d", *addresses, (int)kind);
}

TEST(keywords_select_postgresql)
{
    static const char *const addresses[] = {"host=db dbname=bank",
                                            "dbname=bank",
                                            " host = db",
                                            "host=/run/postgresql",
                                            "service=bank",
                                            "hots=db dbname=bank",
                                            "password='a://b' x=y",
                                            "Host=db;Database=bank",
                                            "sslcert=/a/b host=db2",
                                            NULL};
    assert_kind(addresses, ADDRESS_KEYWORDS);
}

/*
 * Asserts the value of an option of a connection, and returns the connection's hosts. The address must have an invalid
 * port, so that the connection fails before any I/O.
 */
static const struct postgres_hosts *assert_option(const char *where, const char *key, const char *expected)
{
    static struct postgres_hosts hosts;
    postgres_list_hosts(where, &hosts);
    assert_int_equal(hosts.count, 1);
    PGconn *conn = postgres_dial(where, &hosts.addresses[0], hosts.target);
    PQconninfoOption *options = pq.conninfo(conn);
    assert_string_equal(pq_value(options, key), expected);
    pq.conninfoFree(options);
    pq.finish(conn);
    return &hosts;
}

TEST(the_environment_and_a_service_replace_the_defaults)
{
    static const char *const defaults[][2] = {{"connect_timeout", "5"},
                                              {"keepalives_idle", "3"},
                                              {"keepalives_interval", "2"},
                                              {"keepalives_count", "3"},
                                              {"tcp_user_timeout", "10000"},
                                              {"application_name", ""},
                                              {"fallback_application_name", "mesh"}};
    static const char plain[] = "host=127.0.0.1 port=0", served[] = "host=127.0.0.1 port=0 service=bank";
    if (pq_load(&(store_reason){0}) != MESH_OK)
        skip();
    setenv("PGSERVICEFILE", "services", 1);
    setenv("PGCONNECT_TIMEOUT", "30", 1);
    setenv("PGAPPNAME", "bank", 1);
    assert_int_equal(assert_option(plain, "application_name", "bank")->connect_ms, 30000);
    assert_option("host=127.0.0.1 port=0 connect_timeout=9", "connect_timeout", "9");
    unsetenv("PGCONNECT_TIMEOUT");
    unsetenv("PGAPPNAME");
    for (size_t i = 0; i < sizeof defaults / sizeof *defaults; i++) {
        FILE *services = fopen("services", "w");
        assert_non_null(services);
        fprintf(services, "[bank]\n%s=77\ntarget_session_attrs=prefer-standby\n", defaults[i][0]);
        fclose(services);
        assert_int_equal(assert_option(plain, defaults[i][0], defaults[i][1])->connect_ms, 5000);
        assert_int_equal(assert_option(served, defaults[i][0], "77")->target, POSTGRES_WRITABLE);
    }
    unsetenv("PGSERVICEFILE");
}

/* Checks an address. Returns it as it is shown to users, or else the text of the error. */
static const char *check(const char *where, int *error)
{
    static mesh_reason text;
    mesh_buf shown;
    mesh_buf_init(&shown);
    *error = mesh_store_check_address(where, &shown, &text);
    if (*error == MESH_OK)
        snprintf(text.text, sizeof text.text, "%.*s", (int)shown.len, (const char *)shown.data);
    mesh_buf_fini(&shown);
    return text.text;
}

TEST_WITH(an_unknown_option_is_named, NULL, NULL)
{
    static const char *const cases[][2] = {
        {"postgresql://me@db/bank?colour=red", "\"colour\""},
        {"postgresql://me:hunter2@db:5432/bank?sslmode=require&colour=red", "\"colour\""},
        {"postgresql://db/bank?colour=red&password=hunter2", "\"colour\""},
        {"postgresql://db/bank?password=hunter2&user=me&colour=red", "\"colour\""},
        {"postgresql://db/bank?password=hunter2&sslmdoe=require", "\"sslmdoe\""},
        {"postgresql://db/bank?password=hunter2&pgbouncer=true", "\"pgbouncer\""},
        {"postgresql://db/bank?password=hunter2&colour=red", "an option after the password"},
        {"colour=red user=me@db password=hunter2", "\"colour\""},
        {"host=db password='hunter2' colour=red", "\"colour\""},
        {"host=db pasword=hunter2", "\"pasword\""}};
    if (pq_load(&(store_reason){0}) != MESH_OK)
        skip();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int error;
        const char *text = check(cases[i][0], &error);
        if (error != MESH_EINVAL || strstr(text, cases[i][1]) == NULL || strstr(text, "hunter") != NULL)
            fail_msg("%s: \"%s\"", cases[i][0], text);
    }
}

TEST(other_names_are_files)
{
    static const char *const addresses[] = {
        "bank.db",   "postgres",    "postgres.db",   "postgresql/bank.db", "env=prod.db",
        "./host=db", "/a/b host=c", "bank-12:30.db", "me@example.db",      "./postgres:x",
        "100%.db",   "a%20b.db",    "US$.db",        "bank~1.db",          "ada's.db",
        "",          NULL};
    assert_kind(addresses, ADDRESS_FILE);
}

TEST(a_misspelt_address_creates_no_file)
{
    static const char *const addresses[] = {"postgres:/x",
                                            "postgresql:host",
                                            "postgresql:",
                                            "postgresql//me:hunter2@db/bank",
                                            "Postgres:bank",
                                            "POSTGRES://me:hunter2@db/bank",
                                            "jdbc:postgresql://db/bank?password=hunter2",
                                            "jdbc:postgresql:bank",
                                            "postgresql+psycopg://db",
                                            "pgsql:host=db;password=hunter2",
                                            "\"postgresql://me:hunter2@db\"",
                                            " postgresql:bank",
                                            "me:hunter2@db",
                                            "'ecto://me:hunter2@db/bank'",
                                            "ecto:bank",
                                            "sqlite:bank.db",
                                            "file:bank.db",
                                            "$(DATABASE_URL)",
                                            "${DATABASE_URL}",
                                            "${URL:-hunter2}",
                                            "$DATABASE_URL",
                                            "./bank-$(POD_NAME).db",
                                            "/$STATE/bank.db",
                                            "%S/bank.db",
                                            "%i.db",
                                            "{{ .Values.store }}",
                                            "#{url}",
                                            "`cat url`",
                                            "~/bank.db",
                                            "\"bank.db\"",
                                            "me:hunter2@db://bank"};
    for (size_t i = 0; i < sizeof addresses / sizeof *addresses; i++) {
        struct store *store = NULL;
        mesh_reason why = {""};
        if (store_open(addresses[i], &store, &why) != MESH_EINVAL || strstr(why.text, "postgresql:// URL") == NULL ||
            strstr(why.text, "hunter") != NULL)
            fail_msg("%s: \"%s\"", addresses[i], why.text);
    }
    DIR *folder = opendir(".");
    assert_non_null(folder);
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;)
        assert_int_equal(entry->d_name[0], '.');
    closedir(folder);
}

TEST(an_existing_file_may_have_any_name)
{
    static const char *const paths[] = {"./host=db dbname=bank", "./postgresql:bank", "./user=7/bank.db"};
    assert_int_equal(mkdir("user=7", 0700), 0);
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        struct store *store = NULL;
        assert_int_equal(store_open(paths[i], &store, &(mesh_reason){""}), MESH_OK);
        assert_int_equal(step_do(store, "a", 0, "one"), MESH_OK);
        store_close(store, 60000);
        assert_int_equal(store_open(paths[i] + strlen("./"), &store, &(mesh_reason){""}), MESH_OK);
        step_assert(store, "a", 1, "one");
        store_close(store, 60000);
    }
    assert_int_equal(unlink("user=7/bank.db"), 0);
    assert_int_equal(unlink("user=7/bank.db.journal"), 0);
    assert_int_equal(rmdir("user=7"), 0);
}

TEST(an_existing_name_is_no_variable)
{
    assert_int_equal(mkdir("$HOME", 0700), 0);
    assert_kind((const char *const[]){"$HOME/bank.db", NULL}, ADDRESS_FILE);
    assert_kind((const char *const[]){"$HOME/$NAME.db", NULL}, ADDRESS_INVALID);
    assert_int_equal(rmdir("$HOME"), 0);
}

TEST(the_url_of_ecto_selects_postgresql)
{
    int error;
    assert_string_equal(check("ecto://me:hunter2@db/bank?ssl=true", &error), "ecto://me:(not shown)@db/bank?ssl=true");
    assert_int_equal(error, MESH_OK);
    if (pq_load(&(store_reason){0}) != MESH_OK)
        skip();
    mesh_reason why;
    assert_int_equal(mesh_check_store_files("ecto://db/bank?passfile=absent", &why), MESH_OK);
    assert_non_null(strstr(why.text, "passfile: absent"));
    struct store *store = NULL; /* the socket's folder does not exist, so no server is reached */
    assert_int_equal(store_open("ecto:///bank?host=/nonexistent", &store, &why), MESH_ESYSTEM);
    assert_non_null(strstr(why.text, "PostgreSQL database bank at /nonexistent"));
}

static void copy_first_field(void *context, const mesh_log_event *event)
{
    const mesh_bytes field = event->fields[0].bytes;
    snprintf(context, PATH_MAX, "%.*s", (int)field.len, (const char *)field.data);
}

/* Returns the first field of what a node logs when it attaches to the store, or "". */
static const char *warning_of(const char *where)
{
    static char text[PATH_MAX];
    struct store *store = NULL;
    struct logger logger;
    text[0] = '\0';
    log_init(&logger, MESH_LOG_WARN, copy_first_field, text);
    assert_int_equal(store_open(where, &store, &(mesh_reason){""}), MESH_OK);
    store_attach(store, &logger);
    store_detach(store, &logger);
    store_close(store, 60000);
    return text;
}

TEST(a_new_store_at_a_relative_path_is_reported)
{
    char path[PATH_MAX];
    const char *warning = warning_of("new.db");
    assert_non_null(realpath("new.db", path));
    assert_string_equal(warning, path);
    assert_string_equal(warning_of("new.db"), "");
    assert_string_equal(warning_of(folder_path("absolute.db")), "");
}

TEST(only_secrets_are_hidden)
{
    static const char *const cases[][2] = {
        {"a b/bank.db", "a b/bank.db"},
        {"postgresql://me@db:5432/bank?passfile=/a", "postgresql://me@db:5432/bank?passfile=/a"},
        {"postgres://me:x@db/bank", "postgres://me:(not shown)@db/bank"},
        {"postgresql://db?sslpassword=x&password=y&port=1",
         "postgresql://db?sslpassword=(not shown)&password=(not shown)&port=1"},
        {"host=db password=x\\ y user=me@db", "host=db password=(not shown) user=me@db"},
        {"password = 'x \\' y' dbname='a b' ", "password = (not shown) dbname='a b' "}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int error;
        assert_string_equal(check(cases[i][0], &error), cases[i][1]);
        assert_int_equal(error, MESH_OK);
    }
}

TEST(no_mistake_reveals_a_password)
{
    static const char *const addresses[] = {"host=db password=hun ter2",
                                            "host=db password='hun ter2",
                                            "host=db pasword=hunter2",
                                            "host=db PASSWORD=hun ter2",
                                            "host= password=hunter2",
                                            "host=db user= password=hunter2",
                                            "host=db port= password=hunter2",
                                            "host=db;user=me;password=hunter2",
                                            "Server=db;Pwd=hun ter2",
                                            "dbname=postgresql://me:hunter2@db",
                                            "postgresql://db?%70assword=hunter2",
                                            "postgresql://db:1/bank?password=hun@ter2",
                                            "postgresql://db/bank?password=hun@ter2:x",
                                            "postgresql://db/bank&password=hunter2",
                                            "postgresql://db/bank?user=me;password=hunter2",
                                            "postgresql://db/bank?password=hun&ter2=x",
                                            "postgresql://db/bank?sslpassword=h=un&ter2=x",
                                            "postgresql://db/bank?password=hun&%74er2=x",
                                            "postgresql://db/bank?passwordhunter2=",
                                            "postgresql://me:hun/?ter2=x@db/bank",
                                            "postgresql://me:h@un?ter2=x@db/bank",
                                            "host=db password = hun ter2 = x",
                                            "host=db password='hun' ter2=x'",
                                            "host=db password='hun'ter2=x",
                                            "host=db user= password=hun ter2=x",
                                            "postgresql://db/bank?password=hun&ter2"};
    if (pq_load(&(store_reason){0}) != MESH_OK)
        skip();
    for (size_t i = 0; i < sizeof addresses / sizeof *addresses; i++) {
        int error;
        const char *text = check(addresses[i], &error);
        if (strstr(text, "hun") != NULL || strstr(text, "ter2") != NULL)
            fail_msg("%s: \"%s\"", addresses[i], text);
    }
    int error;
    assert_non_null(strstr(check("hots=db dbname=bank", &error), "\"hots\""));
    assert_int_equal(error, MESH_EINVAL);
}

/*
 * Without a key password, OpenSSL would prompt for one. The store cannot use libpq's hook to prevent that, because the
 * hook belongs to the host program.
 */
TEST(each_connection_has_a_key_password)
{
    void *(*get_hook)(void);
    if (pq_load(&(store_reason){0}) != MESH_OK)
        skip();
    void *library = dlopen("libpq.so.5", RTLD_NOW);
    void *found = dlsym(library, "PQgetSSLKeyPassHook_OpenSSL");
    dlclose(library);
    if (found == NULL)
        skip();
    memcpy(&get_hook, &found, sizeof get_hook);
    assert_null(get_hook());

    FILE *services = fopen("services", "w");
    assert_non_null(services);
    fputs("[bank]\nsslpassword=filed\n", services);
    fclose(services);
    setenv("PGSERVICEFILE", "services", 1);
    assert_option("host=127.0.0.1 port=0", "sslpassword", "none");
    assert_option("host=127.0.0.1 port=0 sslpassword=''", "sslpassword", "none");
    assert_option("host=127.0.0.1 port=0 sslpassword=given", "sslpassword", "given");
    assert_option("host=127.0.0.1 port=0 service=bank", "sslpassword", "filed");
    unsetenv("PGSERVICEFILE");
}
