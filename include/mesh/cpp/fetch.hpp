// Fetches in C++ (mesh/fetch.h): a request, and the methods that receive its results.
//
//     self.fetch("answer", mesh::http::post("model", "/v1/chat").json(prompt), &chat::done,
//                mesh::on_start(&chat::reset), mesh::on_event(&chat::token));
//
//     void sign(mesh::http::attempt &next) const;                     // before each attempt, with on_attempt
//     void reset();                                                   // at each attempt
//     void token(mesh::process &self, const delta &d);                // for each event
//     void done(mesh::process &self, const mesh::http::response &r);  // once
//
// The methods are listed in MESH_METHODS. Each may have further parameters, whose arguments follow it in the call. A
// message of the fetch invokes the method with nil as the first argument, which the dispatcher replaces.
#ifndef MESH_CPP_FETCH_HPP
#define MESH_CPP_FETCH_HPP

#include <mesh/cpp/http.hpp>
#include <mesh/cpp/json.hpp>
#include <mesh/fetch.h>

namespace mesh
{

namespace http
{

// The outcome of a fetch.
struct response {
    int status = 0; // 0: there is no complete response, and `error` says why
    http::headers headers;
    std::string body;   // empty if it was delivered as a stream
    std::string error;  // such as "timeout" or "unknown": docs/reference/fetches.md
    std::string detail; // a readable description of the error, or of why a stream is not complete
    std::uint32_t attempts = 0;

    bool ok() const noexcept
    {
        return status >= 200 && status < 300;
    }
    // Like ok(), but false for a stream that has had an event skipped, or whose last event is named "error".
    bool complete() const noexcept
    {
        return ok() && detail.empty();
    }
    // Returns the first value of a header, or "" if there is none.
    std::string_view header(std::string_view name) const
    {
        return headers.get(name).value_or("");
    }
    // Reads the body; see from_json.
    template <class T> T json() const
    {
        return from_json<T>(body);
    }
};

// A server-sent event, for a method that needs more than its data.
struct event {
    std::string data, name, id;
};

// The next attempt of a fetch, for the method of on_attempt. It is valid until that returns.
class attempt
{
  public:
    attempt() = default;
    explicit attempt(process &self) noexcept : self_(self.get())
    {
    }
    // Sets a header of this attempt, which is never saved; see mesh_attempt_header.
    attempt &header(const std::string &name, const std::string &value)
    {
        const bool has_nul = name.find('\0') != std::string::npos || value.find('\0') != std::string::npos;
        check(has_nul ? MESH_EBADHEADER : mesh_attempt_header(self_, name.c_str(), value.c_str()), "setting a header");
        return *this;
    }

    std::uint32_t number = 0; // the number of the attempt, starting at 1
    std::string key;          // the Idempotency-Key, which is the same in every attempt
    std::string method, url, body;

  private:
    mesh_process *self_ = nullptr;
};

// The request of a fetch; see mesh_fetch_request. It owns its data. Each setter returns the request.
class outgoing
{
  public:
    // service: empty if url is absolute.
    outgoing(std::string method, std::string service, std::string url) noexcept
        : method_(std::move(method)), service_(std::move(service)), url_(std::move(url))
    {
    }
    // Sets a header, in place of any other of that name.
    outgoing &header(std::string_view name, std::string_view value)
    {
        headers_.set(name, value);
        return *this;
    }
    outgoing &body(std::string content, std::string_view type)
    {
        body_ = std::move(content);
        return header("content-type", type);
    }
    // Sets the body to a value as JSON. Many services refuse null, so empty optional fields are left out.
    template <class T> outgoing &json(const T &content, json_nulls nulls = json_nulls::omit)
    {
        return body(to_json(content, nulls), "application/json");
    }
    outgoing &attempts(std::uint32_t count, detail::saturating_ms first_delay = {})
    {
        check(count > 0 ? MESH_OK : MESH_EINVAL, "a fetch needs at least one attempt");
        settings_.attempts = count;
        settings_.retry_ms = detail::timeout_ms(first_delay);
        return *this;
    }
    outgoing &timeout(detail::saturating_ms of_attempt) noexcept
    {
        settings_.timeout_ms = detail::timeout_ms(of_attempt);
        return *this;
    }
    outgoing &silence(detail::saturating_ms without_a_byte) noexcept
    {
        settings_.silence_ms = detail::timeout_ms(without_a_byte);
        return *this;
    }
    outgoing &max_body(std::uint32_t size) noexcept
    {
        settings_.max_body = size;
        return *this;
    }
    // Cancels a pending fetch of the same name, instead of throwing MESH_EEXISTS.
    outgoing &replace() noexcept
    {
        settings_.replace = true;
        return *this;
    }

  private:
    friend struct detail::fetch_call;

    std::string method_, service_, url_, body_;
    http::headers headers_;
    mesh_fetch_request settings_{};
};

// Each of these takes a service and a path, or else an absolute URL. Use url_encoded for users' text.
#define MESH_HTTP_METHOD_(function, method)                                                                            \
    inline outgoing function(std::string service, std::string path)                                                    \
    {                                                                                                                  \
        check(service.empty() ? MESH_ENOSERVICE : MESH_OK, "the name of the service is empty");                        \
        return {method, std::move(service), std::move(path)};                                                          \
    }                                                                                                                  \
    inline outgoing function(std::string url)                                                                          \
    {                                                                                                                  \
        return {method, "", std::move(url)};                                                                           \
    }
MESH_HTTP_METHOD_(get, "GET")
MESH_HTTP_METHOD_(head, "HEAD")
MESH_HTTP_METHOD_(post, "POST")
MESH_HTTP_METHOD_(put, "PUT")
MESH_HTTP_METHOD_(patch, "PATCH")
MESH_HTTP_METHOD_(del, "DELETE")
#undef MESH_HTTP_METHOD_

} // namespace http

// These read nil as an empty value, so that `mesh check` accepts the saved message of a fetch.
template <> struct codec<http::response> {
    static constexpr bool owns = true;
    static constexpr const char *term_kind = "HTTP response";
    static int put(mesh_buf *buf, const http::response &of) noexcept
    {
        using detail::bytes_of;
        buffer headers, whole;
        int error = codec<http::headers>::put(&headers, of.headers);
        if (error == MESH_OK)
            error = mesh_build(&whole, "%{status: ~i, headers: ~t, body: ~b, error: ~a, detail: ~b, attempts: ~u}",
                               of.status, headers.view(), bytes_of(of.body),
                               bytes_of(of.error.empty() ? std::string_view("nil") : of.error), bytes_of(of.detail),
                               of.attempts);
        return error != MESH_OK ? error : mesh_put_term(buf, whole.view());
    }
    static int get(mesh_reader *r, http::response &out)
    {
        mesh_reader ahead = *r;
        term whole, headers;
        bytes body, error, why;
        if (mesh_read_atom_named(r, "nil") == MESH_OK)
            return MESH_OK;
        if (mesh_read_term(&ahead, &whole) != MESH_OK ||
            mesh_match(whole, "%{status: ~i, headers: ~t, body: ~b, error: ~a, detail: ~b, attempts: ~u}", &out.status,
                       &headers, &body, &error, &why, &out.attempts) != MESH_OK)
            return MESH_ENOMATCH;
        mesh_reader list = mesh_reader_of(headers);
        if (const int failed = codec<http::headers>::get(&list, out.headers))
            return failed;
        out.body = detail::view_of(body);
        out.error = detail::view_of(error) != "nil" ? detail::view_of(error) : "";
        out.detail = detail::view_of(why);
        *r = ahead;
        return MESH_OK;
    }
};

template <> struct codec<http::event> {
    static constexpr bool owns = true;
    static constexpr const char *term_kind = "server-sent event";
    static int put(mesh_buf *buf, const http::event &of) noexcept
    {
        using detail::bytes_of;
        buffer whole;
        const int error =
            mesh_build(&whole, "%{data: ~b, name: ~b, id: ~b}", bytes_of(of.data), bytes_of(of.name), bytes_of(of.id));
        return error != MESH_OK ? error : mesh_put_term(buf, whole.view());
    }
    static int get(mesh_reader *r, http::event &out)
    {
        mesh_reader ahead = *r;
        term whole;
        bytes data, name, id;
        if (mesh_read_term(&ahead, &whole) != MESH_OK ||
            mesh_match(whole, "%{data: ~b, name: ~b, id: ~b}", &data, &name, &id) != MESH_OK)
            return MESH_ENOMATCH;
        out = {std::string(detail::view_of(data)), std::string(detail::view_of(name)),
               std::string(detail::view_of(id))};
        *r = ahead;
        return MESH_OK;
    }
};

template <> struct codec<http::attempt> {
    static constexpr bool owns = true;
    static constexpr const char *term_kind = "attempt of a fetch";
    static int get(mesh_reader *r, http::attempt &out)
    {
        mesh_reader ahead = *r;
        term whole;
        bytes key, method, url, body;
        if (mesh_read_atom_named(r, "nil") == MESH_OK)
            return MESH_OK;
        if (mesh_read_term(&ahead, &whole) != MESH_OK ||
            mesh_match(whole, "%{number: ~u, key: ~b, method: ~b, url: ~b, body: ~b}", &out.number, &key, &method, &url,
                       &body) != MESH_OK)
            return MESH_ENOMATCH;
        out.key = detail::view_of(key);
        out.method = detail::view_of(method);
        out.url = detail::view_of(url);
        out.body = detail::view_of(body);
        *r = ahead;
        return MESH_OK;
    }
};

// The option that on_attempt returns. Its message invokes the given method.
struct attempt_option {
    value message;
};

// A further method of a fetch, from on_start, on_event, on_line or on_chunk.
struct fetch_option {
    mesh_fetch_stream stream; // MESH_FETCH_WHOLE: the method is that of on_start
    value message;
};

namespace detail
{

// Reads the data of an event as JSON. An event that only keeps a stream alive or ends it is skipped without a warning.
template <class A> int read_json_event(invocation &in, A &out)
{
    bytes data;
    if (mesh_match(*in.news, "%{data: ~b}", &data) != MESH_OK)
        return mesh_cpp_describe(why_of(&in.how), MESH_ENOMATCH, "expected an event");
    in.is_trial = view_of(data).empty() || view_of(data) == "[DONE]";
    if (in.is_trial)
        return mesh_read_only(in.self.get()), MESH_OK;
    return read_json(view_of(data), out, *why_of(&in.how)) == json_status::ok ? MESH_OK : MESH_ENOMATCH;
}

// Sets the reader of a type while the program or plugin is loaded, since a saved fetch may resume before any code has
// started one.
template <class A> struct MESH_HIDDEN_ json_event {
    static inline const bool is_registered = (event_reader<A>::value = &read_json_event<A>, true);
};

template <class M, class First, class... P, class... Args>
value news_invocation(M method, parameters<First, P...>, Args &&...args)
{
    using checked = decltype(check_call<owner_of<M>, M, std::decay_t<First>, Args...>(parameters<First, P...>()));
    static_cast<typename checked::is_valid>(0);
    value message;
    put_invocation(message, name_of_method<owner_of<M>>(method), parameters<atom, P...>(), atom("nil"),
                   std::forward<Args>(args)...);
    return message;
}

template <class List> struct first_parameter {
    using type = void;
};
template <class First, class... P> struct first_parameter<parameters<First, P...>> {
    using type = std::decay_t<First>;
};
template <class M> using first_parameter_of = typename first_parameter<typename shape<M>::arguments>::type;

template <class M, class... Args> fetch_option stream_option(mesh_fetch_stream stream, M method, Args &&...args)
{
    using first = first_parameter_of<M>;
    static_assert(!std::is_void_v<first>, "this method needs a parameter for the event: a type to read from JSON, "
                                          "std::string, std::string_view or mesh::http::event");
    if constexpr (!is_text_news<first> && !is_term_news<first>)
        static_cast<void>(json_event<first>::is_registered);
    return {stream, news_invocation(method, typename shape<M>::arguments(), std::forward<Args>(args)...)};
}

// Sorts the arguments of process::fetch into those of the outcome's method, and options.
struct fetch_call {
    const value *start = nullptr, *attempt = nullptr;
    const fetch_option *events = nullptr;

    template <class A> auto take(A &&given)
    {
        if constexpr (std::is_same_v<std::decay_t<A>, fetch_option>) {
            const bool is_start = given.stream == MESH_FETCH_WHOLE;
            check((is_start ? start == nullptr : events == nullptr) ? MESH_OK : MESH_EINVAL,
                  "a fetch has one method for its start, and one for its events");
            if (is_start)
                start = &given.message;
            else
                events = &given;
            return std::tuple<>();
        } else if constexpr (std::is_same_v<std::decay_t<A>, attempt_option>) {
            check(attempt == nullptr ? MESH_OK : MESH_EINVAL, "a fetch has one method for its attempts");
            attempt = &given.message;
            return std::tuple<>();
        } else {
            return std::forward_as_tuple(std::forward<A>(given));
        }
    }

    // Returns the text as a C string. Throws if it contains a NUL, which would end it early and change the request.
    static const char *text_of(const std::string &text, int error)
    {
        check(text.find('\0') == std::string::npos ? MESH_OK : error, "the request of a fetch has a NUL");
        return text.c_str();
    }

    [[gnu::noinline]] void send(mesh_process *self, const char *name, const http::outgoing &of, term message) const
    {
        check(start == nullptr || events != nullptr ? MESH_OK : MESH_EINVAL, "on_start needs a method for the events");
        std::vector<mesh_fetch_header> headers;
        for (const auto &[key, content] : of.headers_)
            headers.push_back({text_of(key, MESH_EBADHEADER), text_of(content, MESH_EBADHEADER)});
        headers.push_back({});
        mesh_fetch_request request = of.settings_;
        request.size = sizeof request;
        request.service = of.service_.empty() ? nullptr : text_of(of.service_, MESH_ENOSERVICE);
        request.url = text_of(of.url_, MESH_EBADURL);
        request.method = text_of(of.method_, MESH_EINVAL);
        request.headers = headers.data();
        request.body = bytes_of(of.body_);
        request.message = message;
        if (events != nullptr) {
            request.stream = events->stream;
            request.event_message = events->message.view();
            request.start_message = start != nullptr ? start->view() : term(mesh_constant("nil"));
        }
        if (attempt != nullptr)
            request.attempt_message = attempt->view();
        mesh_reason why;
        check(mesh_fetch(self, name, &request, &why), why.text);
    }
};

// A message of a fetch.
struct fetch_news {
    term message; // nil if the fetch has no method for it
    term first;   // the response, the event or the attempt; empty for a start

    // The patterns are strict, since a class may have a method with one of these names.
    [[gnu::noinline]] bool read(term info) noexcept
    {
        bytes name;
        if (info.len < 12 || std::memcmp(info.data + 4, "fetch", 5) != 0)
            return false;
        if (mesh_match(info, "{:fetch_event, ~b, ~t, ~t}", &name, &first, &message) == MESH_OK)
            return mesh_match(first, "%{data: _, name: _, id: _}") == MESH_OK;
        if (mesh_match(info, "{:fetched, ~b, ~t, ~t}", &name, &first, &message) == MESH_OK)
            return mesh_match(first, "%{status: _, error: _, attempts: _}") == MESH_OK;
        if (mesh_match(info, "{:fetch_attempt, ~b, ~t, ~t}", &name, &first, &message) == MESH_OK)
            return mesh_match(first, "%{number: _, key: _, body: _}") == MESH_OK;
        return mesh_match(info, "{:fetch_started, ~b, ~u, ~t}", &name, &attempt_, &message) == MESH_OK;
    }
    bool is_unwanted_start() const noexcept
    {
        return attempt_ != 0 && mesh_match(message, "nil") == MESH_OK;
    }

  private:
    std::uint32_t attempt_ = 0;
};

} // namespace detail

// Invokes a method before each attempt of a durable process's fetch. Its first parameter is a mesh::http::attempt &, to
// which it adds headers that expire, such as a signature or a token. It may call other processes.
template <class M, class... Args>
attempt_option on_attempt(M method, Args &&...args) MESH_IF_LISTED_(detail::owner_of<M>)
{
    static_assert(std::is_same_v<detail::first_parameter_of<M>, http::attempt>,
                  "the method of on_attempt takes mesh::http::attempt & first");
    return {detail::news_invocation(method, typename detail::shape<M>::arguments(), std::forward<Args>(args)...)};
}

// Invokes a method at each attempt of a stream, before its first event. It discards what earlier attempts have sent.
template <class M, class... Args, class = typename detail::checked_call<detail::owner_of<M>, M, Args...>::is_valid>
fetch_option on_start(M method, Args &&...args) MESH_IF_LISTED_(detail::owner_of<M>)
{
    return {MESH_FETCH_WHOLE, detail::invocation_of<detail::owner_of<M>>(method, std::forward<Args>(args)...)};
}

// These make a stream of the response, and invoke a method for each server-sent event, line or chunk. Its first
// parameter is a std::string or std::string_view for the data, a mesh::http::event, or else a type that is read from
// JSON. Data that does not fit is skipped. Unless it is empty or [DONE], that is logged, and the response is not
// complete().
template <class M, class... Args> fetch_option on_event(M method, Args &&...args) MESH_IF_LISTED_(detail::owner_of<M>)
{
    return detail::stream_option(MESH_FETCH_EVENTS, method, std::forward<Args>(args)...);
}
template <class M, class... Args> fetch_option on_line(M method, Args &&...args) MESH_IF_LISTED_(detail::owner_of<M>)
{
    return detail::stream_option(MESH_FETCH_LINES, method, std::forward<Args>(args)...);
}
template <class M, class... Args> fetch_option on_chunk(M method, Args &&...args) MESH_IF_LISTED_(detail::owner_of<M>)
{
    return detail::stream_option(MESH_FETCH_CHUNKS, method, std::forward<Args>(args)...);
}

template <class M, class... Rest>
void process::fetch(detail::fetch_name name, const http::outgoing &request, M method, Rest &&...rest)
{
    detail::fetch_call call;
    auto arguments = std::tuple_cat(call.take(std::forward<Rest>(rest))...);
    if constexpr (std::is_member_function_pointer_v<M>) {
        static_assert(std::is_same_v<detail::first_parameter_of<M>, http::response>,
                      "the method of an outcome takes const mesh::http::response & first");
        const auto invocation = [&](auto &&...args) {
            return detail::news_invocation(method, typename detail::shape<M>::arguments(),
                                           std::forward<decltype(args)>(args)...);
        };
        call.send(self_, name.text, request, std::apply(invocation, std::move(arguments)).view());
    } else {
        static_assert(sizeof...(Rest) == 0, "a fetch with a message takes no further arguments");
        const detail::message_of<M> encoded(method);
        check(encoded.error(), "starting a fetch");
        call.send(self_, name.text, request, encoded.view());
    }
}

} // namespace mesh

#endif
