/* Tests of the splitting of bodies into events, lines and chunks. */
#include "support/check.h"

#include "base/util/bytes.h"
#include "support/random.h"
#include "unit/base/web/web_events.h"

#define BYTES(literal) ((mesh_bytes){literal, sizeof(literal) - 1})

/* Checks the events of a body, as web_events prints them, for pieces of every size. */
static void expect(enum web_framing framing, size_t max_bytes, mesh_bytes body, const char *expected)
{
    for (size_t piece = 1; piece <= body.len + 1; piece++) {
        mesh_buf found;
        web_events(framing, max_bytes, body, piece, &found);
        assert_int_equal(mesh_buf_append(&found, "", 1), MESH_OK);
        assert_string_equal((const char *)found.data, expected);
        mesh_buf_fini(&found);
    }
}

#define EVENTS(body, expected) expect(WEB_STREAM_EVENTS, 64, BYTES(body), expected)
#define LINES(body, expected) expect(WEB_STREAM_LINES, 4, BYTES(body), expected)

TEST(fields_make_events)
{
    EVENTS("", "");
    EVENTS("data: a\ndata:b\ndata:  c: d\n\n", "[message||a\nb\n c: d]");
    EVENTS("data\n\ndata\ndata\n\n", "[message||][message||\n]");
    EVENTS(": ping\n\n:\nretry: 5\nData: no\ndata : no\n data: no\n\n", "");
    EVENTS("event: x\nevent: add\ndata: 1\n\ndata: 2\n\n", "[add||1][message||2]");
    EVENTS("event: lost\n\ndata: 1\n\nevent: x\nevent\ndata: 2\n\n", "[message||1][message||2]");
}

TEST(the_id_carries_over)
{
    EVENTS("id: 7\n\ndata: a\n\nid: 8\0\ndata: b\n\nid\ndata: c\n\n", "[message|7|a][message|7|b][message||c]");
}

TEST(any_line_break_and_one_byte_order_mark_are_read)
{
    EVENTS("data: a\r\ndata: b\r\n\r\ndata: c\r\rdata: d\n\rdata: e\r\n\n",
           "[message||a\nb][message||c][message||d][message||e]");
    EVENTS("\357\273\277data: a\n\n\357\273\277data: b\n\n", "[message||a]");
    EVENTS("\357\273\277\357\273\277data: a\n\n", "");
    EVENTS("\357\273\277", "");
}

TEST(malformed_utf8_is_replaced)
{
    EVENTS("data: \303\251\360\237\230\200\n\n", "[message||\u00e9\U0001F600]");
    EVENTS("data: a\360\237\230x\377\n\n", "[message||a\uFFFDx\uFFFD]");
    EVENTS("data: \355\240\200\300\257\342\202\n\n", "[message||\uFFFD\uFFFD\uFFFD\uFFFD\uFFFD\uFFFD]");
}

TEST(a_body_may_end_after_a_line_but_not_within_one)
{
    EVENTS("data: a\n", "[message||a]");
    EVENTS("data: a\r", "[message||a]");
    EVENTS("data: a\n\ndata: b\ndata: c", "[message||a]cut");
}

TEST(lines_lose_their_ends)
{
    LINES("\357\273\277a\r\n\r\n\nb\rc\n \nlast", "[||a][||b\rc][|| ][||last]");
    LINES("\377\n\r", "[||\377]");
}

TEST(the_size_is_bounded)
{
    LINES("1234\r\n12345\n", "[||1234]too big");
    LINES("a line that never comes to an end", "too big");
    expect(WEB_STREAM_EVENTS, 3, BYTES("data: 123\n\ndata: 1\ndata: 2\n\ndata: 1\ndata: 23\n\n"),
           "[message||123][message||1\n2]too big");
    expect(WEB_STREAM_EVENTS, 3, BYTES("data\ndata\ndata\ndata\ndata\n"), "too big");
    expect(WEB_STREAM_EVENTS, 3, BYTES("id: 1234\n"), "too big");

    char id[4 + 4097] = "id:";
    memset(id + 3, 'x', sizeof id - 4);
    id[sizeof id - 1] = '\n';
    mesh_bytes input = {id, sizeof id};
    struct web_stream *stream = web_stream_create(WEB_STREAM_EVENTS, 1 << 20);
    assert_int_equal(web_stream_next(stream, &input, false, &(struct web_event){0}), WEB_STREAM_TOO_BIG);
    web_stream_destroy(stream);
    expect(WEB_STREAM_CHUNKS, 1, BYTES("a\n"), "[||a][||\n]");
}

TEST(the_division_of_the_input_does_not_matter)
{
    static const char *const words[] = {"data", "data: ", "event:", "id: ",         ":",    " ",   "\r",
                                        "\n",   "\r\n",   "\n\n",   "\357\273\277", "\342", "text"};
    for (uint64_t seed = 0; seed < 20 * random_seeds(100); seed++) {
        uint64_t random = seed;
        mesh_buf body, whole, divided;
        mesh_buf_init(&body);
        for (size_t n = random_below(&random, 40); n > 0; n--) {
            const char *word = words[random_below(&random, sizeof words / sizeof *words)];
            assert_int_equal(mesh_buf_append(&body, word, strlen(word)), MESH_OK);
        }
        const enum web_framing framing = seed % 3 == 0 ? WEB_STREAM_LINES : WEB_STREAM_EVENTS;
        const size_t max_bytes = 1 + random_below(&random, 60);
        web_events(framing, max_bytes, mesh_buf_bytes(&body), SIZE_MAX, &whole);
        web_events(framing, max_bytes, mesh_buf_bytes(&body), 1 + random_below(&random, 9), &divided);
        if (!bytes_equal(mesh_buf_bytes(&whole), mesh_buf_bytes(&divided)))
            fail_msg("seed %llu", (unsigned long long)seed);
        mesh_buf_fini(&body);
        mesh_buf_fini(&whole);
        mesh_buf_fini(&divided);
    }
}
