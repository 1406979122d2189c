// The test kit for C++: a small cluster with a store in memory, on the simulated clock of mesh_test.h.
//
//     mesh::test test;
//     test.strict(); // mistakes that would lose data fail the test
//     test.add<cart>("Cart", mesh::durable);
//     test.add_capability("shop");
//
//     auto ada = test.get<cart>("shop", "ada");
//     ada.call(&cart::add, item{"tea", 2, 3.5});
//     test.restart(); // kills the node, and starts another
//     test.advance(30s);
//     const double total = ada.call(&cart::total);
//     assert(total == 7.0);
//
// Processes run on *servers*, which can be killed. The test object is itself a node that serves nothing and calls them,
// so its references stay valid. The functions of mesh_test.h can be mixed with it, apart from mesh_test_begin and
// mesh_test_end. Handlers run on the test's thread, so in a catch block use only the C++ forms (mesh/cpp/suspend.hpp).
#ifndef MESH_TEST_HPP
#define MESH_TEST_HPP

#include <functional>

#include <mesh.hpp>
#include <mesh/endpoint.h>
#include <mesh_test.h>

namespace mesh
{

struct test_options {
    std::uint64_t seed = 1; // see mesh_test_begin
    std::size_t servers = 1;
    node_options node{}; // the options of every node; name and store are replaced
};

namespace detail
{

// Begins and ends the simulation. As a base class, it also ends it if the constructor of mesh::test throws.
struct simulation {
    explicit simulation(std::uint64_t seed) noexcept
    {
        mesh_test_begin(seed);
    }
    simulation(const simulation &) = delete;
    simulation &operator=(const simulation &) = delete;
    ~simulation()
    {
        detail::suspending(mesh_test_end);
    }
};

} // namespace detail

// The outcome of a test client's join, event or request. It is true unless that was refused or has failed.
struct test_reply {
    int error = MESH_OK;
    bool refused = false;
    int status = 0;  // the HTTP status of a refusal, if the handler has chosen one
    kept_term value; // the reply, or the reason of a refusal

    explicit operator bool() const noexcept
    {
        return error == MESH_OK && !refused;
    }
    // Decodes the reply. Throws mesh::refusal or mesh::error if there is none.
    template <class T> T as() const
    {
        check(error, "a call of a test's client");
        if (refused)
            throw refusal(value.view());
        return value.view().as<T>();
    }
};

// An event that a test client has heard.
struct test_event {
    std::string name;
    kept_term payload;

    template <class T> T as() const
    {
        return payload.view().as<T>();
    }
};

// A live client without a socket, from test::connect; see mesh_test_connect. A missing payload is %{}.
class test_client
{
  public:
    explicit test_client(mesh_test_client *client) noexcept : client_(client)
    {
    }

    // Joins a process, after leaving any other.
    test_reply join(const detail::reference &to, const value &params = {})
    {
        const address at = to.address();
        lost_ = ejected_ = false;
        return reply_of(detail::suspending(mesh_test_client_join, client_, at.capability, at.module, to.id().c_str(),
                                           text_of(params).c_str()));
    }
    test_reply push(const char *name, const value &payload = {})
    {
        return reply_of(detail::suspending(mesh_test_client_push, client_, name, text_of(payload).c_str()));
    }
    test_reply request(const detail::reference &to, const char *name, const value &payload = {},
                       const char *key = nullptr)
    {
        const address at = to.address();
        return reply_of(detail::suspending(mesh_test_client_request, client_, at.capability, at.module, to.id().c_str(),
                                           name, text_of(payload).c_str(), key));
    }
    void leave()
    {
        detail::suspending(mesh_test_client_leave, client_);
    }

    // Takes the oldest event. Returns nothing if there is none, or at the end of a join, which sets one of the flags
    // below.
    std::optional<test_event> next()
    {
        const char *text = detail::suspending(mesh_test_client_next, client_);
        if (text == nullptr || text[0] == ':') {
            lost_ = lost_ || (text != nullptr && text[1] == 'l');
            ejected_ = ejected_ || (text != nullptr && text[1] == 'e');
            return std::nullopt;
        }
        auto [name, payload] = parsed(text).view().as<std::tuple<std::string, kept_term>>();
        return test_event{std::move(name), std::move(payload)};
    }
    // Returns the key and the metadata of each join that this client sees; see mesh_test_client_presence.
    template <class T = kept_term> std::vector<std::pair<std::string, T>> presence()
    {
        return parsed(detail::suspending(mesh_test_client_presence, client_))
            .view()
            .as<std::vector<std::pair<std::string, T>>>();
    }
    bool lost() const noexcept
    {
        return lost_;
    }
    bool ejected() const noexcept
    {
        return ejected_;
    }

  private:
    friend class test;

    static std::string text_of(const value &payload)
    {
        return payload.len > 0 ? payload.view().inspect() : "%{}";
    }
    static kept_term parsed(const char *text)
    {
        buffer out;
        check(mesh_parse(text, std::strlen(text), &out, nullptr), "a client has got a term that is no plain data");
        return kept_term(out.view());
    }
    static test_reply reply_of(const char *text)
    {
        test_reply failed;
        if (text[0] != '{') {
            while (failed.error < MESH_ERROR_SLOTS && std::strcmp(mesh_error_name(failed.error), text) != 0)
                failed.error++;
            return failed;
        }
        const kept_term whole = parsed(text);
        const mesh_result result = {whole.view(), {}, nullptr, 0, false};
        const mesh_outcome outcome = mesh_outcome_of(MESH_OK, &result);
        return {MESH_OK, outcome.refused, outcome.status, kept_term(outcome.value)};
    }

    mesh_test_client *client_;
    bool lost_ = false, ejected_ = false;
};

// A request of a fetch, from test::next_fetch; see mesh_test_fetch. The test answers it as its server would.
class test_fetch
{
  public:
    explicit test_fetch(mesh_test_fetch *fetch) noexcept : fetch_(fetch)
    {
    }

    // False if there was no request. The other functions then throw MESH_ENOMATCH.
    explicit operator bool() const noexcept
    {
        return fetch_ != nullptr;
    }
    std::string_view method() const
    {
        return get()->method;
    }
    std::string_view url() const
    {
        return get()->url;
    }
    // Returns the first value of a header, or "" if there is none.
    std::string_view header(const char *name) const
    {
        const mesh_bytes found = mesh_http_header(get()->headers, name);
        return found.data != nullptr ? detail::view_of(found) : "";
    }
    std::string_view body() const
    {
        return detail::view_of(get()->body);
    }
    template <class T> T json() const
    {
        return from_json<T>(body());
    }
    bool is_open() const
    {
        return get()->is_open;
    }

    void respond(unsigned status, std::string_view content = "", const http::headers &headers = {}) const
    {
        std::vector<mesh_fetch_header> all;
        for (const auto &[name, text] : headers)
            all.push_back({name.c_str(), text.c_str()});
        all.push_back({});
        detail::suspending(mesh_test_respond, get(), status, all.data(), detail::bytes_of(content));
    }
    // Send a part of a response with the status 200: any bytes, or one server-sent event with a line of data.
    void stream(std::string_view part) const
    {
        detail::suspending(mesh_test_stream, get(), detail::bytes_of(part));
    }
    void event(std::string_view data) const
    {
        stream("data: " + std::string(data) + "\n\n");
    }
    void end(mesh_test_ending how = MESH_TEST_COMPLETE) const
    {
        detail::suspending(mesh_test_end_fetch, get(), how);
    }

  private:
    mesh_test_fetch *get() const
    {
        check(fetch_ != nullptr ? MESH_OK : MESH_ENOMATCH, "no process has sent a request");
        return fetch_;
    }

    mesh_test_fetch *fetch_;
};

// One test, from mesh_test_begin to mesh_test_end. A thread has one at a time.
class test : private detail::simulation, public node_ref
{
  public:
    // Prepares a server that has just started, for example by adding modules.
    using setup = std::function<void(node_ref)>;

    explicit test(const test_options &options = {})
        : simulation(options.seed), node_ref(join(options.node, "test@test", nullptr)), options_(options.node),
          store_(mesh_test_store()), servers_(options.servers)
    {
        for (std::size_t i = 0; i < servers_.size(); i++)
            start(i);
    }
    explicit test(std::uint64_t seed) : test(test_options{seed})
    {
    }
    ~test()
    {
        mesh_test_serve(nullptr, nullptr);
    }

    // Makes hazards fail the test, and restores idle processes between their messages; see mesh_test_strict.
    void strict() noexcept
    {
        mesh_test_strict();
    }

    // ---- Modules and capabilities, for all servers and their successors ----

    void on_start(setup prepare)
    {
        for (mesh_node *server : servers_)
            if (server != nullptr)
                prepare(server);
        setups_.push_back(std::move(prepare));
        await_shards();
    }
    // Like node.add. Names are not copied.
    void add(const mesh_module &module)
    {
        on_start([module](node_ref server) { server.add(module); });
    }
    template <class T, class... Settings> void add(Settings... settings)
    {
        on_start([settings...](node_ref server) { server.add<T>(settings...); });
    }
    // Like node.replace, and node.await_reload of one server. They need the node option `reloadable`.
    void replace(const mesh_module &module)
    {
        on_start([module](node_ref server) { server.replace(module); });
    }
    template <class T, class... Settings> void replace(const char *name, Settings... settings)
    {
        replace(typed_module<T>(name, settings...));
    }
    mesh_reload_report await_reload(std::size_t number = 0) const
    {
        return server(number).await_reload();
    }
    void add_capability(std::string capability, mesh_capability_options options = {})
    {
        on_start([capability = std::move(capability), options](node_ref server) {
            server.add_capability(capability.c_str(), options);
        });
    }

    // ---- Services and secrets. Every server gets them first, also one that is started with `instead`. ----

    void set_secret(std::string name, std::string value)
    {
        configure([name = std::move(name), value = std::move(value)](node_ref server) {
            server.set_secret(name.c_str(), value);
        });
    }
    void add_secret_file(std::string name, std::string path)
    {
        configure([name = std::move(name), path = std::move(path)](node_ref server) {
            server.add_secret_file(name.c_str(), path.c_str());
        });
    }
    // The strings and headers of the options are not copied.
    void add_service(std::string name, const service_options &options)
    {
        configure([name = std::move(name), options](node_ref server) { server.add_service(name.c_str(), options); });
    }
    void allow_fetch_ranges(std::vector<const char *> ranges)
    {
        configure([ranges = std::move(ranges)](node_ref server) {
            mesh_reason why;
            check(mesh_allow_fetch_ranges(server.get(), ranges.data(), ranges.size(), &why), why.text);
        });
    }

    // Returns a live client whose gateway is the test's own node, and so survives the servers.
    // subject: null for an anonymous client. claims: a map, such as a std::map with strings as keys.
    test_client connect(const char *subject, const value &claims = {})
    {
        return test_client(
            detail::suspending(mesh_test_connect, node_ref::get(), subject, test_client::text_of(claims).c_str()));
    }

    // Sends a request to a process as a hook would. After mesh::refuse, the body is the reason in Elixir syntax.
    // Throws mesh::error for the errors of mesh_hook_outcome.
    http::reply hook(const char *capability, const char *module, const std::string &id,
                     const http::request &request) const
    {
        const value message(request);
        mesh_hook_request raw;
        check(mesh_hook_read(message.view(), &raw));
        const mesh_hook_outcome got =
            detail::suspending(mesh_test_hook, node_ref::get(), capability, module, id.c_str(), &raw);
        check(got.error, "a request to a hook");
        if (got.reason.data == nullptr)
            return {got.status, std::string(detail::view_of(got.body)), term(got.headers).as<http::headers>()};
        buffer text;
        check(mesh_inspect(got.reason, &text));
        return {got.status, std::string(detail::view_of(mesh_buf_bytes(&text)))};
    }

    // Takes the oldest request of a fetch. If there is none, it advances the clock until one comes, by `within` at
    // most.
    test_fetch next_fetch(std::chrono::milliseconds within = {})
    {
        constexpr std::chrono::milliseconds step(100);
        mesh_test_fetch *found = detail::suspending(mesh_test_next_fetch);
        for (; found == nullptr && within.count() > 0; within -= step) {
            advance(std::min(step, within));
            found = detail::suspending(mesh_test_next_fetch);
        }
        return test_fetch(found);
    }
    // Answers each request as it arrives, even during a call; see mesh_test_serve. `answer` must not throw.
    void serve(std::function<void(test_fetch)> answer)
    {
        answer_ = std::move(answer);
        const auto forward = [](mesh_test_fetch *fetch, void *self) {
            static_cast<test *>(self)->answer_(test_fetch(fetch));
        };
        mesh_test_serve(answer_ ? static_cast<mesh_test_serve_fn>(forward) : nullptr, this);
    }

    // ---- Time ----

    // Advances the clock, and runs every event that falls due; see mesh_test_advance.
    template <class Rep, class Period> void advance(std::chrono::duration<Rep, Period> time)
    {
        detail::suspending(mesh_test_advance, detail::whole_ms(time));
    }
    // Runs everything that is ready, such as casts and posts, without advancing the clock.
    void settle()
    {
        detail::suspending(mesh_test_settle);
    }

    // ---- Servers, numbered from 0. These throw MESH_EINVAL for another number or the wrong state ----

    // Returns a running server, which is valid until it is killed.
    node_ref server(std::size_t number = 0) const
    {
        check(number < servers_.size() && servers_[number] != nullptr ? MESH_OK : MESH_EINVAL, "finding a server");
        return servers_[number];
    }
    // Kills a server; see mesh_test_crash. Only its committed saves remain.
    void kill(std::size_t number = 0)
    {
        detail::suspending(mesh_test_crash, server(number).get());
        servers_[number] = nullptr;
    }
    // Starts a server that was killed. With `instead`, that alone prepares it, as another version of the program would.
    void start(std::size_t number = 0, const setup &instead = {})
    {
        check(number < servers_.size() && servers_[number] == nullptr ? MESH_OK : MESH_EINVAL, "starting a server");
        detail::suspending(mesh_test_settle); // the other nodes notice the kill
        servers_[number] = join(options_, ("server" + std::to_string(number) + "@test").c_str(), store_);
        for (const setup &prepare : settings_)
            prepare(servers_[number]);
        for (const setup &prepare : instead ? std::vector<setup>{instead} : setups_)
            prepare(servers_[number]);
        await_shards();
    }
    void restart(std::size_t number = 0, const setup &instead = {})
    {
        kill(number);
        start(number, instead);
    }
    // Passivates the idle processes of a capability on all servers, and returns their number.
    std::uint64_t passivate(const char *capability) const
    {
        std::uint64_t count = 0;
        for (mesh_node *server : servers_)
            count += server != nullptr ? node_ref(server).passivate(capability) : 0;
        return count;
    }

  private:
    static mesh_node *join(node_options options, const char *name, const mesh_store *store)
    {
        mesh_node *started = nullptr;
        options.name = name;
        options.store = store;
        check(mesh_node_start(&options, &started), "starting a node");
        detail::suspending(mesh_test_join, started);
        return started;
    }
    void configure(setup prepare)
    {
        for (mesh_node *server : servers_)
            if (server != nullptr)
                prepare(server);
        settings_.push_back(std::move(prepare));
    }
    // Shards move between several servers only after a second without changes.
    void await_shards()
    {
        detail::suspending(mesh_test_advance, servers_.size() > 1 ? 2000u : 0u);
    }

    node_options options_;
    const mesh_store *store_;
    std::vector<mesh_node *> servers_; // the entry of a killed server is null
    std::vector<setup> settings_, setups_;
    std::function<void(test_fetch)> answer_;
};

} // namespace mesh

#endif
