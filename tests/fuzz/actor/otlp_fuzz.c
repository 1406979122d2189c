/* Fuzz target for the input of span export: a collector's response in both encodings, and the lists in OpenTelemetry's
 * variables. The input is also quoted as a response's message, which must come back unchanged. */
#include "fuzz/fuzz.h"

#include <stdio.h>
#include <stdlib.h>

#include "actor/trace/config.h"
#include "actor/trace/otlp.h"
#include "actor/trace/pairs.h"
#include "actor/trace/redact.h"
#include "base/util/alloc.h"
#include "base/util/quote.h"

static void must(bool ok)
{
    if (!ok)
        abort();
}

static void must_round_trip(const uint8_t *data, size_t size)
{
    char ascii[100], quoted[QUOTE_JSON_SIZE(sizeof ascii)], body[sizeof quoted + 100];
    const size_t len = size < sizeof ascii ? size : sizeof ascii;
    for (size_t i = 0; i < len; i++)
        ascii[i] = (char)(data[i] & 0x7f);
    const int n = (int)quote_json((mesh_bytes){ascii, len}, quoted, sizeof quoted);
    snprintf(body, sizeof body, "{\"partialSuccess\":{\"errorMessage\":%.*s,\"rejectedSpans\":7}}", n, quoted);
    const struct otlp_response response = otlp_read_json(mesh_str(body));
    must(response.rejected == 7 && response.message_len == len && memcmp(response.message, ascii, len) == 0);
}

/* Parses the input as a list of headers, which are then redacted from the response. */
static void read_list(const uint8_t *data, size_t size, struct otlp_response *response)
{
    struct trace_pair pairs[4];
    struct trace_config config = {.url = must_strdup("http://collector")};
    char *list = must_copy(data, size);
    const size_t count = trace_pairs_split(list, pairs, 4);
    for (size_t i = 0; i < count && i < 4; i++)
        if (trace_header_is_valid(pairs[i]))
            must(strpbrk(pairs[i].value, "\r\n") == NULL && trace_config_add_header(&config, pairs[i]));
    redact_secrets(&config, response->message, response->message_len);
    trace_config_fini(&config);
    free(list);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct otlp_response json = otlp_read_json((mesh_bytes){data, size});
    const struct otlp_response protobuf = otlp_read_protobuf((mesh_bytes){data, size});
    must(json.message_len <= OTLP_MESSAGE_BYTES && protobuf.message_len <= size);
    must_round_trip(data, size);
    read_list(data, size, &json);
    return 0;
}
