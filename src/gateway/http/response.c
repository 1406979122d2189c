/* The head of an HTTP response. It is written for every call, so only the date goes through printf, once a second. */
#include "gateway/http/response.h"

#include <assert.h>
#include <stdio.h>
#include <time.h>

static const char *response_reason(unsigned status)
{
    static const struct {
        unsigned status;
        const char *text;
    } reasons[] = {{200, "OK"},
                   {202, "Accepted"},
                   {204, "No Content"},
                   {307, "Temporary Redirect"},
                   {400, "Bad Request"},
                   {401, "Unauthorized"},
                   {403, "Forbidden"},
                   {404, "Not Found"},
                   {405, "Method Not Allowed"},
                   {409, "Conflict"},
                   {413, "Content Too Large"},
                   {414, "URI Too Long"},
                   {415, "Unsupported Media Type"},
                   {421, "Misdirected Request"},
                   {422, "Unprocessable Content"},
                   {426, "Upgrade Required"},
                   {429, "Too Many Requests"},
                   {431, "Request Header Fields Too Large"},
                   {500, "Internal Server Error"},
                   {501, "Not Implemented"},
                   {502, "Bad Gateway"},
                   {503, "Service Unavailable"},
                   {504, "Gateway Timeout"},
                   {505, "HTTP Version Not Supported"}};
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++)
        if (reasons[i].status == status)
            return reasons[i].text;
    return "";
}

/* strftime would use the program's locale. */
static const char *response_date(void)
{
    static const char days[][4] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
    static const char months[][4] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                     "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    static _Thread_local char text[80];
    static _Thread_local time_t written;
    const time_t now = time(NULL);
    struct tm t;
    if (now != written && gmtime_r(&now, &t) != NULL)
        snprintf(text, sizeof text, "%.3s, %02d %.3s %d %02d:%02d:%02d GMT", days[t.tm_wday], t.tm_mday,
                 months[t.tm_mon], t.tm_year + 1900, t.tm_hour, t.tm_min, t.tm_sec);
    written = now;
    return text;
}

static char *response_put(char *at, const char *text)
{
    return mempcpy(at, text, strlen(text));
}

static char *response_put_number(char *at, uint64_t number)
{
    char digits[20];
    size_t first = sizeof digits;
    do
        digits[--first] = (char)('0' + number % 10);
    while ((number /= 10) > 0);
    return mempcpy(at, digits + first, sizeof digits - first);
}

size_t response_write_head(const struct response *response, char out[RESPONSE_MAX_BYTES])
{
    const uint32_t idle_s = response->idle_s;
    assert(response->headers.len <= RESPONSE_MAX_HEADERS_BYTES);
    char *at = response_put_number(response_put(out, "HTTP/1.1 "), response->status);
    at = response_put(response_put(at, " "), response_reason(response->status));
    at = response_put(response_put(at, "\r\nDate: "), response_date());
    if (response->closes)
        at = response_put(at, "\r\nConnection: close");
    else if (response->to_http_1_0)
        at = response_put(at, "\r\nConnection: Keep-Alive");
    if (idle_s > 0) /* slightly below the real timeout, so that proxies do not reuse a closing connection */
        at = response_put_number(response_put(at, "\r\nKeep-Alive: timeout="), idle_s > 5 ? idle_s - 5 : idle_s);
    at = mempcpy(response_put(at, "\r\n"), response->headers.data, response->headers.len);
    if (response_has_length(response->status))
        at = response_put(response_put_number(response_put(at, "Content-Length: "), response->length), "\r\n");
    return (size_t)(response_put(at, "\r\n") - out);
}
