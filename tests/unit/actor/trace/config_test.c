/* Tests of how options and OpenTelemetry's environment variables become the settings of span export. */
#include "support/check.h"

#include "actor/trace/config.h"
#include "actor/trace/pairs.h"

#define OTLP "OTEL_EXPORTER_OTLP_"
#define ENDPOINT OTLP "ENDPOINT=http://all"
#define READ(options, ...) read_with((options), (const char *const[]){__VA_ARGS__, NULL})

static const mesh_trace_options none = {.optional = true, .default_one_in = 100};
static const mesh_trace_options own_url = {.url = "http://own", .read_environment = true};
static struct trace_config config;
static char warned[4096]; /* the names of the variables that caused a warning, each followed by a blank */

static void note_warning(void *context, const char *variable, const char *why)
{
    const size_t len = strlen(warned);
    (void)context;
    assert_null(strstr(why, "sesame"));
    snprintf(warned + len, sizeof warned - len, "%s ", variable);
}

/* Reads the settings while the environment has `variables`, a NULL-terminated list of "NAME=VALUE". */
static void read_with(mesh_trace_options options, const char *const *variables)
{
    mesh_reason why;
    char name[64];
    for (const char *const *v = variables; *v != NULL; v++) {
        snprintf(name, sizeof name, "%.*s", (int)strcspn(*v, "="), *v);
        assert_int_equal(setenv(name, *v + strlen(name) + 1, 1), 0);
    }
    warned[0] = '\0';
    trace_config_fini(&config);
    const int rc = trace_config_read(&options, "a@host", &(struct trace_warnings){note_warning, NULL}, &config, &why);
    for (const char *const *v = variables; *v != NULL; v++) {
        snprintf(name, sizeof name, "%.*s", (int)strcspn(*v, "="), *v);
        assert_int_equal(unsetenv(name), 0);
    }
    assert_int_equal(rc, MESH_OK);
}

static const char *text_of(const struct trace_pair *pairs, size_t count)
{
    static char text[1024];
    size_t len = 0;
    text[0] = '\0';
    for (size_t i = 0; i < count; i++)
        len += (size_t)snprintf(text + len, sizeof text - len, "%s=%s|", pairs[i].key, pairs[i].value);
    return text;
}

TEST(there_is_no_default_endpoint)
{
    READ(none, OTLP "ENDPOINT=", OTLP "METRICS_ENDPOINT=http://m", "OTEL_TRACES_EXPORTER=otlp", OTLP "TIMEOUT=x");
    assert_null(config.url);
    assert_string_equal(warned, "");
    READ(none, OTLP "ENDPOINT=collector:4318");
    assert_null(config.url);
    assert_string_equal(warned, OTLP "ENDPOINT ");
}

TEST(the_most_specific_endpoint_wins)
{
    READ(none, ENDPOINT, OTLP "TRACES_ENDPOINT=");
    assert_string_equal(config.url, "http://all");
    assert_int_equal(config.path, TRACE_PATH_APPENDED);
    READ(none, ENDPOINT, OTLP "TRACES_ENDPOINT= https://traces\r");
    assert_string_equal(config.url, "https://traces");
    assert_int_equal(config.path, TRACE_PATH_EXACT);
    READ(none, ENDPOINT, OTLP "TRACES_ENDPOINT=ftp://sesame@traces");
    assert_string_equal(config.url, "http://all");
    assert_string_equal(warned, OTLP "TRACES_ENDPOINT ");
    READ(own_url, ENDPOINT, OTLP "TRACES_ENDPOINT=http://traces");
    assert_string_equal(config.url, "http://own");
    assert_int_equal(config.path, TRACE_PATH_DEFAULT);
}

TEST(variables_turn_off_only_what_variables_turned_on)
{
    static const char *const off[] = {"OTEL_SDK_DISABLED=TRUE", "OTEL_TRACES_EXPORTER=None"};
    for (size_t i = 0; i < sizeof off / sizeof *off; i++) {
        READ((mesh_trace_options){0}, ENDPOINT, off[i]);
        assert_null(config.url);
        assert_string_equal(warned, "");
        READ(own_url, off[i]);
        assert_non_null(config.url);
        assert_string_not_equal(warned, "");
    }
    READ(none, ENDPOINT, "OTEL_SDK_DISABLED=false", "OTEL_TRACES_EXPORTER=none, otlp");
    assert_non_null(config.url);
    assert_string_equal(warned, "");
}

static void expect_defaults(void)
{
    assert_string_equal(config.url, "http://all");
    assert_string_equal(text_of(config.attributes, config.attribute_count),
                        "service.name=mesh|service.instance.id=a@host|");
    assert_true(config.header_count == 0 && config.protocol == 0 && config.compression == 0);
    assert_true(config.ca_file == NULL && config.cert_file == NULL && config.key_file == NULL);
    assert_true(config.timeout_ms == 10000 && config.retry_ms == 30000 && config.delay_ms == 1000);
    assert_true(config.max_waiting == 8192 && config.max_batch == 512);
    assert_true(config.sampler.share == SPANS_ALL / 100 && !config.sampler.ignores_parent);
}

TEST(an_invalid_variable_warns_and_an_empty_one_does_not)
{
    static const char *const invalid[] = {
        "OTEL_SDK_DISABLED=1",
        "OTEL_TRACES_EXPORTER=zipkin",
        OTLP "PROTOCOL=grpc",
        OTLP "TRACES_COMPRESSION=zstd",
        OTLP "TIMEOUT=-1",
        OTLP "TIMEOUT=10s",
        OTLP "TIMEOUT=99999999999999999999999",
        OTLP "HEADERS=Bearer sesame",
        OTLP "HEADERS=Key=sesame%0D%0AOther: 1",
        OTLP "HEADERS=Key=sesame%00",
        OTLP "HEADERS=Key=sesame%",
        OTLP "HEADERS=A key=sesame",
        OTLP "HEADERS=content-type=sesame",
        OTLP "CERTIFICATE=/nonexistent/sesame",
        OTLP "CLIENT_CERTIFICATE=/nonexistent",
        OTLP "CLIENT_KEY=/dev/null",
        "OTEL_RESOURCE_ATTRIBUTES=a=1,b",
        "OTEL_TRACES_SAMPLER=xray",
        "OTEL_BSP_SCHEDULE_DELAY=1.5",
        "OTEL_BSP_EXPORT_TIMEOUT=x",
        "OTEL_BSP_MAX_QUEUE_SIZE=0",
        "OTEL_BSP_MAX_QUEUE_SIZE=1048577",
        "OTEL_BSP_MAX_EXPORT_BATCH_SIZE=8193",
    };
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        char text[64];
        const int len = (int)strcspn(invalid[i], "=");
        READ(none, ENDPOINT, invalid[i]);
        expect_defaults();
        snprintf(text, sizeof text, "%.*s ", len, invalid[i]);
        assert_string_equal(warned, text);
        text[len] = '=';
        READ(none, ENDPOINT, text);
        expect_defaults();
        assert_string_equal(warned, "");
    }
}

#define ALL_VARIABLES                                                                                                  \
    ENDPOINT, OTLP "PROTOCOL=HTTP/protobuf", OTLP "COMPRESSION=none", OTLP "TRACES_COMPRESSION=gzip",                  \
        OTLP "TIMEOUT=1", OTLP "TRACES_TIMEOUT=250", OTLP "CERTIFICATE=/dev/null",                                     \
        OTLP "CLIENT_CERTIFICATE=/dev/zero", OTLP "CLIENT_KEY=/dev/full", "OTEL_BSP_SCHEDULE_DELAY=0",                 \
        "OTEL_BSP_EXPORT_TIMEOUT=0", "OTEL_BSP_MAX_QUEUE_SIZE=64", "OTEL_BSP_MAX_EXPORT_BATCH_SIZE=8",                 \
        "OTEL_TRACES_SAMPLER=always_on"

TEST(options_precede_variables)
{
    const mesh_trace_options own = {.protocol = MESH_TRACE_JSON,
                                    .compression = MESH_TRACE_UNCOMPRESSED,
                                    .timeout_ms = 2,
                                    .ca_file = "/",
                                    .cert_file = "/",
                                    .delay_ms = 3,
                                    .retry_ms = 4,
                                    .max_waiting = 6,
                                    .max_batch = 5,
                                    .one_in = MESH_NEVER};
    READ(none, ALL_VARIABLES);
    assert_string_equal(warned, "");
    assert_true(config.protocol == MESH_TRACE_PROTOBUF && config.compression == MESH_TRACE_GZIP);
    assert_true(config.timeout_ms == 250 && config.delay_ms == 1 && config.retry_ms == MESH_NEVER);
    assert_true(config.max_waiting == 64 && config.max_batch == 8);
    assert_string_equal(config.ca_file, "/dev/null");
    assert_string_equal(config.cert_file, "/dev/zero");
    assert_string_equal(config.key_file, "/dev/full");
    READ(own, ALL_VARIABLES);
    assert_true(config.protocol == MESH_TRACE_JSON && config.compression == MESH_TRACE_UNCOMPRESSED);
    assert_true(config.timeout_ms == 2 && config.delay_ms == 3 && config.retry_ms == 4);
    assert_true(config.max_waiting == 6 && config.max_batch == 5 && config.sampler.share == 0);
    assert_true(strcmp(config.ca_file, "/") == 0 && strcmp(config.cert_file, "/") == 0 && config.key_file == NULL);
}

TEST(a_url_in_the_options_reads_no_variable_unasked)
{
    READ(((mesh_trace_options){.url = "http://all", .default_one_in = 100}), ALL_VARIABLES, OTLP "HEADERS=key=sesame",
         "OTEL_SERVICE_NAME=other", "OTEL_SDK_DISABLED=true");
    expect_defaults();
    assert_string_equal(warned, "");
}

TEST(the_variables_of_another_collector_do_not_apply)
{
    static const struct {
        const char *endpoint;
        bool applies;
    } cases[] = {
        {OTLP "ENDPOINT=", true},
        {OTLP "ENDPOINT=HTTP://own/base", true},
        {OTLP "TRACES_ENDPOINT=http://own?tenant=1", true},
        {OTLP "ENDPOINT=http://own:4317", false},
        {OTLP "ENDPOINT=http://owner", false},
        {OTLP "ENDPOINT=vendor:4317", false},
        {OTLP "TRACES_ENDPOINT=https://own", false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        READ(own_url, cases[i].endpoint, OTLP "HEADERS=key=sesame", OTLP "CERTIFICATE=/dev/null");
        assert_int_equal(config.header_count, cases[i].applies);
        assert_int_equal(config.ca_file != NULL, cases[i].applies);
        assert_int_equal(warned[0] == '\0', cases[i].applies);
    }
}

TEST(headers_are_decoded_and_merged)
{
    const char *const own[] = {"key: own", "Twice: 1", "Twice: 2"};
    READ(none, ENDPOINT, OTLP "HEADERS= a = 1 ,,B=Basic%20x+y%2c==,sesame,a=%33,");
    assert_string_equal(text_of(config.headers, config.header_count), "a=3|B=Basic x+y,==|");
    assert_string_equal(warned, OTLP "HEADERS ");
    READ(((mesh_trace_options){.headers = own, .header_count = 3}), ENDPOINT, OTLP "HEADERS=all=1",
         OTLP "TRACES_HEADERS=KEY=2,traces=3");
    assert_string_equal(text_of(config.headers, config.header_count), "key=own|Twice=1|Twice=2|traces=3|");
}

TEST(the_service_name_has_four_sources)
{
    const char *const list = "OTEL_RESOURCE_ATTRIBUTES=service.name=listed,service.instance.id=pod%2D1,zone=b";
    const char *const zone = "zone=a";
    READ(none, ENDPOINT, list);
    assert_string_equal(text_of(config.attributes, config.attribute_count),
                        "zone=b|service.instance.id=pod-1|service.name=listed|");
    READ(none, ENDPOINT, list, "OTEL_SERVICE_NAME=named%20");
    assert_string_equal(text_of(config.attributes, config.attribute_count),
                        "service.name=named%20|zone=b|service.instance.id=pod-1|");
    READ(((mesh_trace_options){.service = "own", .attributes = &zone, .attribute_count = 1}), ENDPOINT, list,
         "OTEL_SERVICE_NAME=named");
    assert_string_equal(text_of(config.attributes, config.attribute_count),
                        "service.name=own|zone=a|service.instance.id=pod-1|");
}

TEST(samplers_have_a_share)
{
    static const struct {
        const char *sampler, *argument;
        uint64_t share;
        bool warns;
    } cases[] = {
        {"always_on", "0", SPANS_ALL, false},
        {"always_off", "", 0, false},
        {"parentbased_always_on", "x", SPANS_ALL, false},
        {"parentbased_always_off", "", 0, false},
        {"traceidratio", "", SPANS_ALL, false},
        {"traceidratio", "0.25", SPANS_ALL / 4, false},
        {"parentbased_traceidratio", "1.25e-1", SPANS_ALL / 8, false},
        {"traceidratio", "0", 0, false},
        {"traceidratio", "1.0", SPANS_ALL, false},
        {"traceidratio", "1.01", SPANS_ALL, true},
        {"traceidratio", "-0.5", SPANS_ALL, true},
        {"traceidratio", "0,5", SPANS_ALL, true},
        {"traceidratio", "0e", SPANS_ALL, true},
        {"traceidratio", "nan", SPANS_ALL, true},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char sampler[64], argument[64];
        snprintf(sampler, sizeof sampler, "OTEL_TRACES_SAMPLER=%s", cases[i].sampler);
        snprintf(argument, sizeof argument, "OTEL_TRACES_SAMPLER_ARG=%s", cases[i].argument);
        READ(none, ENDPOINT, sampler, argument);
        assert_int_equal(config.sampler.share, cases[i].share);
        assert_int_equal(config.sampler.ignores_parent, cases[i].sampler[0] != 'p');
        assert_string_equal(warned, cases[i].warns ? "OTEL_TRACES_SAMPLER_ARG " : "");
    }
}

int main(void)
{
    const int failures = cases_run(NULL, NULL);
    trace_config_fini(&config);
    return failures;
}
