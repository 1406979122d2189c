// Compiles only if our declarations of libcurl, zlib and libpq fit their headers. abi_test.sh writes the two includes.
#include <cstddef>
#include <cstdint>
#include <type_traits>

#include <curl/curl.h>
#include <libpq-fe.h>
#include <netinet/in.h>
#include <zlib.h>

namespace ours
{
#include "ours.inc"
}

// How a value is passed: as any pointer, or as an integer of a size. We declare handles as void *, and enums as int.
template <class T> constexpr int passed_as()
{
    if constexpr (std::is_void_v<T>) {
        return 0;
    } else {
        static_assert(std::is_pointer_v<T> || std::is_integral_v<T> || std::is_enum_v<T>);
        return std::is_pointer_v<T> ? -1 : static_cast<int>(sizeof(T));
    }
}

template <bool is_variadic, int... values> struct call {
};
template <class R, class... A> call<false, passed_as<R>(), passed_as<A>()...> call_of(R (*)(A...));
template <class R, class... A> call<true, passed_as<R>(), passed_as<A>()...> call_of(R (*)(A..., ...));

#define SAME_CALL(pointer, function)                                                                                   \
    static_assert(std::is_same_v<decltype(call_of(pointer)), decltype(call_of(&function))>, #function)
#define SAME_FIELD(our_type, our_field, type, field)                                                                   \
    static_assert(offsetof(our_type, our_field) == offsetof(type, field) &&                                            \
                      sizeof(our_type{}.our_field) == sizeof(type{}.field),                                            \
                  #field)

#include "generated.inc"

SAME_FIELD(ours::web_curl_message, kind, CURLMsg, msg);
SAME_FIELD(ours::web_curl_message, easy, CURLMsg, easy_handle);
SAME_FIELD(ours::web_curl_message, result, CURLMsg, data.result);

SAME_FIELD(ours::web_curl_address, family, curl_sockaddr, family);
SAME_FIELD(ours::web_curl_address, type, curl_sockaddr, socktype);
SAME_FIELD(ours::web_curl_address, protocol, curl_sockaddr, protocol);
SAME_FIELD(ours::web_curl_address, len, curl_sockaddr, addrlen);
static_assert(offsetof(ours::web_curl_address, v6) == offsetof(curl_sockaddr, addr));
static_assert(std::is_same_v<curl_socket_t, int> && sizeof(curl_off_t) == sizeof(int64_t));

using our_z_stream = decltype(ours::web_inflater::z);
static_assert(sizeof(our_z_stream) == sizeof(z_stream));
SAME_FIELD(our_z_stream, next_in, z_stream, next_in);
SAME_FIELD(our_z_stream, avail_in, z_stream, avail_in);
SAME_FIELD(our_z_stream, total_in, z_stream, total_in);
SAME_FIELD(our_z_stream, next_out, z_stream, next_out);
SAME_FIELD(our_z_stream, avail_out, z_stream, avail_out);
SAME_FIELD(our_z_stream, total_out, z_stream, total_out);
SAME_CALL(ours::web_inflater::init, inflateInit2_);
SAME_CALL(ours::web_inflater::run, inflate);
SAME_CALL(ours::web_inflater::reset, inflateReset);
SAME_CALL(ours::web_inflater::end, inflateEnd);
SAME_CALL(ours::exporter_zlib.bound, compressBound);
SAME_CALL(ours::exporter_zlib.compress, compress2);
SAME_CALL(ours::exporter_zlib.crc, crc32);

static_assert(sizeof(ours::PQconninfoOption) == sizeof(PQconninfoOption));
SAME_FIELD(ours::PQconninfoOption, keyword, PQconninfoOption, keyword);
SAME_FIELD(ours::PQconninfoOption, envvar, PQconninfoOption, envvar);
SAME_FIELD(ours::PQconninfoOption, compiled, PQconninfoOption, compiled);
SAME_FIELD(ours::PQconninfoOption, val, PQconninfoOption, val);
SAME_FIELD(ours::PQconninfoOption, label, PQconninfoOption, label);
SAME_FIELD(ours::PQconninfoOption, dispchar, PQconninfoOption, dispchar);
SAME_FIELD(ours::PQconninfoOption, dispsize, PQconninfoOption, dispsize);
