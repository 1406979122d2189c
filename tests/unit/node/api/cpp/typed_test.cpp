// Tests of typed actors on the test kit: each kind of message, wrong messages, tags, plugins, and two versions of an
// actor through a rolling upgrade and back.
#include <fstream>
#include <unistd.h>

#include <mesh_test.h>

#include "unit/node/api/cpp/check.hpp"

extern "C" const mesh_module c_user;

using namespace mesh::literals;
using namespace std::chrono_literals;

namespace
{

// ---- A test's world ----

std::string logged;

std::size_t times_logged(const char *text)
{
    std::size_t count = 0;
    for (std::size_t at = 0; (at = logged.find(text, at)) != std::string::npos; at++)
        count++;
    return count;
}

void keep_log(void *, const mesh_log_event *event)
{
    logged += event->message;
    for (std::size_t i = 0; i < event->count; i++)
        logged += " " + std::string(event->fields[i].key) + "=" + mesh::bytes(event->fields[i].bytes).str();
    logged += "\n";
}

class world
{
  public:
    world()
    {
        mesh_test_begin(1);
        store_ = mesh_test_store();
        logged.clear();
    }
    ~world()
    {
        mesh_test_end();
    }
    // Starts a member of the cluster that serves "shop" with the modules that add(node) registers.
    template <class F> mesh::node_ref start(F add)
    {
        const std::string name = "n" + std::to_string(++started_) + "@test";
        mesh::node_options options;
        options.name = name.c_str();
        options.store = store_;
        options.log = keep_log;
        mesh_node *node = nullptr;
        mesh::check(mesh_node_start(&options, &node));
        mesh_test_join(node);
        add(mesh::node_ref(node));
        mesh::node_ref(node).add_capability("shop");
        mesh_test_advance(2000);
        return node;
    }
    static void kill(mesh::node_ref node)
    {
        mesh_test_crash(node.get());
        mesh_test_advance(5000);
    }

  private:
    mesh_store *store_;
    int started_ = 0;
};

// Calls with a message in Elixir syntax, and returns the reply, or the error and its reason.
std::string ask(mesh::node_ref node, const char *module, const char *text, std::string_view id = "a")
{
    mesh::buffer message;
    mesh::check(mesh_parse(text, std::strlen(text), &message, nullptr));
    const mesh::answer got = node.try_call({"shop", module, id}, message);
    return (got ? "" : mesh_error_name(got.number()) + std::string(" ")) + got.view().inspect();
}

// ---- Methods ----

struct item {
    std::string sku;
    std::uint8_t qty = 1;
    double price = 0;
};
MESH_FIELDS(item, sku, qty, price);

enum class phase { empty, filled };
MESH_VALUES(phase, empty, filled);

int snapshots;

// A field of this type counts, in `snapshots`, how often its struct is encoded.
struct probe {
};

} // namespace

template <> struct mesh::codec<probe> : mesh::codec_by<probe, int> {
    static int pack(probe)
    {
        return snapshots++, 0;
    }
    static probe unpack(int)
    {
        return {};
    }
};

namespace
{

class cart
{
  public:
    void init(mesh::process &self, mesh::term owner)
    {
        self.tag("phase", phase::empty);
        notes_.push_back(owner.inspect());
    }
    int add(mesh::process &self, item what, std::optional<std::string> remark)
    {
        if (what.qty == 0)
            mesh::refuse(std::tuple("nothing"_atom, what.sku));
        if (remark)
            note(*remark);
        last_.put(what.sku, what);
        items_.push_back(std::move(what));
        self.tag("phase", phase::filled);
        self.tag("total", static_cast<int>(total()));
        return static_cast<int>(items_.size());
    }
    double total() const noexcept
    {
        double sum = 0;
        for (const item &one : items_)
            sum += one.qty * one.price;
        return sum;
    }
    item last(const std::string &sku) const
    {
        return last_.at(sku);
    }
    void note(const std::string &text)
    {
        notes_.push_back(text);
    }
    const std::vector<std::string> &notes() const
    {
        return notes_;
    }
    void unlisted(const std::string &text)
    {
        notes_.push_back(text);
    }
    void wait(mesh::deferred<int> &reply, std::int8_t turn)
    {
        if (turn < 0)
            mesh::refuse("too_early"_atom);
        waiting_ = std::move(reply);
    }
    void wake(int with)
    {
        with > 0 ? waiting_.reply(with) : waiting_.refuse("closed"_atom);
    }
    void plan(mesh::process &self)
    {
        self.send_after(1s, &cart::note, "timer");
        self.remind("note", 30s, &cart::note, "delay");
        self.remind("at", std::chrono::system_clock::now() + 40s, &cart::note, "time");
        self.remind(mesh::every(1h), &cart::tick);
    }
    void tick(mesh::process &self)
    {
        note("missed " + std::to_string(self.missed()));
        if (self.missed() > 0)
            self.cancel_reminder(&cart::tick);
    }
    void give(mesh::process &self, const std::string &to, const item &what) const
    {
        self.get<cart>("shop", to).post(&cart::add, what, "gift");
    }
    int ask_for(mesh::process &self, const item &what) const
    {
        return self.get<cart>("shop", "other").call(&cart::add, what, std::nullopt);
    }
    void handle_returned(mesh::process &, const mesh::returned_post &post)
    {
        if (const auto sent = post.arguments_of(&cart::add); sent && !post.arguments_of(&cart::note))
            note(std::string(post.reason.name()) + " " + std::string(post.id) + " " + std::get<0>(*sent).sku);
    }
    void slip(mesh::process &self, std::optional<std::uint8_t>)
    {
        auto method = &cart::unlisted; // The pointer is in a variable, because clang would reject a constant.
        self.remind("x", 1s, method, "x");
    }
    void after_restore(mesh::process &)
    {
        restores++;
    }
    void terminate(mesh::process &, mesh::term)
    {
        ends++;
    }
    static inline int restores, ends;

  private:
    std::vector<item> items_;
    std::vector<std::string> notes_;
    mesh::table<std::string, item> last_{"last"};
    mesh::deferred<int> waiting_;

    friend MESH_FIELDS(cart, items_, notes_, last_);
    friend MESH_UNSAVED(cart, waiting_);
    friend MESH_METHODS(cart, add, total, last, note, notes, wait, wake, plan, tick, give, ask_for, slip);
};
MESH_ACTOR(cart, "Cart", mesh::durable, mesh::post_attempts(2, 10ms));

void add_cart(mesh::node_ref node)
{
    node.add<cart>();
}

std::string notes_of(const mesh::actor<cart> &of)
{
    return mesh::value(of.call(&cart::notes)).view().inspect();
}

void calls()
{
    world w;
    const mesh::node_ref node = w.start(add_cart);
    const auto ada = node.get<cart>("shop", std::string("a")).with_init_arg("ada"_atom);
    CHECK(ada.call(&cart::add, item{"tea", 2, 3.5}, std::nullopt) == 1 && ada.call(&cart::total) == 7.0);
    ada.cast(&cart::note, "cast");
    CHECK_TEXT(notes_of(ada), R"([":ada", "cast"])");

    const auto once = ada.with_key("k");
    CHECK(once.call(&cart::add, item{"jam", 1, 1}, "x") == 2 && once.call(&cart::add, item{"jam", 1, 1}, "x") == 2);
    CHECK(error_of([&] { once.cast(&cart::total); }) == MESH_EINVAL);
    CHECK(error_of([&] { ada.post(&cart::total); }) == MESH_ECONTEXT);
    CHECK(node.get<cart>("shop", "Other", "a").try_call(&cart::total).number() == MESH_ENOMODULE);

    CHECK(ada.call_async(&cart::total).get() == 8.0);
    double later = 0;
    ada.call_then([&](const mesh::result<double> &sum) { later = sum.value(); }, &cart::total);
    mesh_test_settle();
    CHECK(later == 8.0);

    // Other languages and JSON send the same messages in these forms.
    for (const char *text : {":total", "{:total}", "[:total]", "\"total\"", "[\"total\"]"})
        CHECK_TEXT(ask(node, "Cart", text), "8.0");
    CHECK_TEXT(ask(node, "Cart", R"({:add, %{__struct__: Item, sku: "x", price: 1}})"), "3");
    CHECK_TEXT(ask(node, "Cart", R"(["note", "x"])"), ":ok");

    cart::restores = cart::ends = 0;
    CHECK(node.passivate("shop") == 1 && ada.call(&cart::total) == 9.0 && cart::restores == 1 && cart::ends == 1);
    CHECK(ada.call(&cart::last, "tea").qty == 2);
}

void wrong_messages()
{
    world w;
    const mesh::node_ref node = w.start(add_cart);
    const auto ada = node.get<cart>("shop", "a");
    const mesh::pid before = node.call(ada.address(), "total"_atom).pid();
    const std::pair<const char *, const char *> cases[] = {
        {":totl", "{:error, {:unknown_method, :totl}}"},
        {"{:ad, 1}", "{:error, {:unknown_method, :ad}}"},
        {"{}", "{:error, {:unknown_method, {}}}"},
        {"[]", "{:error, {:unknown_method, []}}"},
        {"%{a: 1}", "{:error, {:unknown_method, %{a: 1}}}"},
        {":add", R"({:error, {:bad_argument, :add, "argument 1 is missing"}})"},
        {"{:total, 1}", R"({:error, {:bad_argument, :total, "expected 0 arguments, got 1"}})"},
        {"[:total | 1]", R"({:error, {:bad_argument, :total, "the arguments are an improper list"}})"},
        {"{:add, %{}, 5}", R"({:error, {:bad_argument, :add, "argument 2: expected string, got 5"}})"},
        {"{:add, %{qty: 300}}", R"({:error, {:bad_argument, :add, "argument 1.qty: 300 is out of range"}})"},
        {"{:add, %{qyt: 3}}", R"({:error, {:bad_argument, :add, "argument 1: unknown field :qyt"}})"},
        {"{:add, %{qty: 0}}", R"({:error, {:nothing, ""}})"}};
    for (const auto &[text, reply] : cases)
        CHECK_TEXT(ask(node, "Cart", text), reply);
    const std::string deepest = std::string(MESH_TERM_MAX_DEPTH, '{') + std::string(MESH_TERM_MAX_DEPTH, '}');
    CHECK(ask(node, "Cart", deepest.c_str()).rfind("{:error, {:unknown_method, \"{{{{", 0) == 0);

    const mesh::result<int> refused = ada.try_call(&cart::add, item{"x", 0, 0}, "");
    CHECK(!refused && refused.refused() && refused.code() == MESH_EINVAL);
    CHECK_TEXT(refused.reason().inspect(), R"({:nothing, "x"})");
    try {
        ada.call(&cart::wait, 128); // The argument must not be truncated to -128.
        CHECK(false);
    } catch (const mesh::refusal &e) {
        CHECK(std::strstr(e.what(), R"({:bad_argument, :wait, "argument 1: 128 is out of range"})") != nullptr);
    }

    CHECK_TEXT(ada.try_call(&cart::slip, 256).reason().inspect(),
               R"({:bad_argument, :slip, "argument 1: 256 is out of range"})");

    node.cast(ada.address(), "totl"_atom);
    node.send(before, std::tuple("note"_atom, 1));
    ada.cast(&cart::add, item{"y", 0, 0}, "");
    for (int i = 0; i < 100; i++)
        node.cast(ada.address(), i);
    CHECK(node.call(ada.address(), "total"_atom).pid() == before);
    CHECK(times_logged(
              "typed actor refused a message module=Cart capability=shop id=a reason={:unknown_method, :totl}") == 1);
    CHECK(times_logged(
              "typed actor refused a message module=Cart capability=shop id=a reason={:bad_argument, :note,") == 1);
    CHECK(times_logged(R"(typed actor refused a message module=Cart capability=shop id=a reason={:nothing, "y"})") ==
          1);
    CHECK(times_logged("typed actor refused a message module") <= 20);

    // A refusal that a method does not catch is a failure of that method.
    CHECK_TEXT(ask(node, "Cart", "{:ask_for, %{qty: 0}}"), R"(MESH_ECRASHED {:refused, {:nothing, ""}})");
    CHECK_TEXT(ask(node, "Cart", ":slip"),
               R"(MESH_ECRASHED {:cpp_exception, "the method is not listed in MESH_METHODS"})");
}

void deferred_replies()
{
    world w;
    const auto ada = w.start(add_cart).get<cart>("shop", "a");
    CHECK(ada.try_call(&cart::wait, -1).reason() == mesh::value("too_early"_atom).view());
    for (const int with : {7, 0}) {
        mesh::task<int> waiting = ada.call_async(&cart::wait, 1);
        mesh_test_settle();
        ada.call(&cart::wake, with);
        CHECK(with > 0 ? waiting.get() == with : error_of([&] { waiting.get(); }) == MESH_EINVAL);
    }
    const std::uint64_t start = mesh_test_now_ms();
    CHECK(ada.with_timeout(300ms).try_call(&cart::wait, 1).number() == MESH_ETIMEOUT);
    CHECK(mesh_test_now_ms() - start < 1000);
    ada.cast(&cart::wait, 1);
    ada.call(&cart::wake, 1); // No caller is waiting for the deferred reply.
}

void reminders_and_posts()
{
    world w;
    mesh::node_ref node = w.start(add_cart);
    const auto ada = [&] { return node.get<cart>("shop", "a"); };
    ada().call(&cart::plan);
    mesh_test_advance(29000);
    CHECK_TEXT(notes_of(ada()), R"(["nil", "timer"])");
    mesh_test_advance(3600000);
    CHECK_TEXT(notes_of(ada()), R"(["nil", "timer", "delay", "time", "missed 0"])");
    w.kill(node);
    mesh_test_advance(3 * 3600000);
    node = w.start(add_cart);
    mesh_test_advance(2 * 3600000);
    CHECK_TEXT(notes_of(ada()), R"(["nil", "timer", "delay", "time", "missed 0", "missed 2"])");

    const auto bob = node.get<cart>("shop", "b");
    bob.call(&cart::give, "c", item{"none", 0, 0});
    bob.call(&cart::give, "c", item{"tea", 1, 2});
    mesh_test_advance(5000);
    CHECK_TEXT(notes_of(bob), R"(["nil", "crashed c none"])");
    CHECK_TEXT(notes_of(node.get<cart>("shop", "c")), R"(["nil", "gift"])");
}

struct sleeper {
    int runs = 0;
    void after_restore(mesh::process &self)
    {
        self.remind(mesh::every(10s), &sleeper::run);
    }
    void run()
    {
        runs++;
    }
    int count() const
    {
        return runs;
    }
};
MESH_FIELDS(sleeper, runs);
MESH_METHODS(sleeper, run, count);
MESH_ACTOR(sleeper, "Sleeper", mesh::durable, mesh::idle_timeout(300ms));

void reminder_of_every_start()
{
    world w;
    const auto one = w.start([](mesh::node_ref node) { node.add<sleeper>(); }).get<sleeper>("shop", "a");
    one.call(&sleeper::count);
    for (int seconds = 0; seconds < 40; seconds += 7) {
        mesh_test_advance(7000);
        CHECK(one.call(&sleeper::count) == seconds / 10);
    }
}

void tags()
{
    world w;
    const mesh::node_ref node = w.start(add_cart);
    node.get<cart>("shop", "none").call(&cart::total);
    for (const int price : {5, -3, 300})
        node.get<cart>("shop", std::to_string(price)).call(&cart::add, item{"x", 1, price * 1.0}, std::nullopt);
    using ids = std::vector<std::string>;
    CHECK(node.find<cart>("shop", "phase").equal(phase::empty).ids() == ids{"none"});
    const auto totals = node.find<cart>("shop", "total");
    CHECK(totals.ids() == ids{"-3", "5", "300"} && totals.reverse().limit(2).ids() == ids{"300", "5"});
    CHECK(totals.from(-3).before(300).reverse().ids() == ids{"5", "-3"} && totals.limit(0).ids().empty());
    double sum = 0;
    for (const auto &one : totals.from(0))
        sum += one.call(&cart::total) + one.tag_value<int>();
    CHECK(sum == 610.0);
    CHECK(totals.from(4.5).before(std::chrono::microseconds(5001)).ids() == ids{"5"});
    const mesh::tagged<cart> five = *totals.equal(5.0).begin();
    CHECK(five.tag_value<double>() == 5.0 && five.tag_value<std::chrono::microseconds>().count() == 5000);
    CHECK(error_of([&] { five.tag_value<std::chrono::seconds>(); }) == MESH_ENOMATCH);
    CHECK(error_of([&] { five.tag_value<std::string>(); }) == MESH_ENOMATCH);
}

// ---- Read-only steps ----

template <class Field> struct meter {
    Field reads{};
    probe counted;
    int read() const
    {
        if constexpr (std::is_same_v<Field, int>)
            return reads;
        else
            return ++*reads[0];
    }
};
using plain_meter = meter<int>;
MESH_FIELDS(plain_meter, reads, counted);
MESH_METHODS(plain_meter, read);

struct pointer_meter : meter<std::array<std::shared_ptr<int>, 1>> {
    void init(mesh::process &)
    {
        reads[0] = std::make_shared<int>(0);
    }
};
MESH_FIELDS(pointer_meter, reads, counted);
MESH_METHODS(pointer_meter, read);

struct cached {
    mutable int hits = 0;
};
MESH_FIELDS(cached, hits);
static_assert(mesh::detail::has_pointer<std::map<int, std::vector<cached>>>() && !mesh::detail::has_pointer<cart>());

// The kit takes the snapshot of a read-only step to check it, so this needs a real node.
void read_only_steps()
{
    char folder[] = "/tmp/mesh-typed-XXXXXX";
    CHECK(mkdtemp(folder) != nullptr);
    const std::string path = std::string(folder) + "/store";
    {
        const mesh::store store(path.c_str());
        mesh::node_options options = quiet(2);
        options.store = store.get();
        mesh::node node(options);
        node.add<plain_meter>("Plain", mesh::durable);
        node.add<pointer_meter>("Pointer", mesh::durable, mesh::idle_timeout(1h));
        node.add_capability("shop");
        // The first step always takes snapshots.
        CHECK(node.get<plain_meter>("shop", "a").call(&plain_meter::read) == 0);
        snapshots = 0;
        for (int i = 1; i <= 3; i++)
            CHECK(node.get<plain_meter>("shop", "a").call(&plain_meter::read) == 0 && snapshots == 0);
        for (int i = 1; i <= 3; i++)
            CHECK(node.get<pointer_meter>("shop", "a").call(&pointer_meter::read) == i && snapshots == 1 + i);
    }
    CHECK(unlink(path.c_str()) + unlink((path + ".journal").c_str()) + rmdir(folder) == 0);
}

// ---- Versions ----

namespace v1
{

struct place {
    std::string city;
    mesh::rest rest;
};
MESH_FIELDS(place, city, rest);

struct user {
    int visits = 0;
    std::string coupon = "free";
    double euros = 1.5;
    place home;
    std::vector<item> items;

    int visit()
    {
        return ++visits;
    }
    void pay(double more)
    {
        euros += more;
    }
    double doubled() const
    {
        return 2 * euros;
    }
    user show() const
    {
        return *this;
    }
};
MESH_FIELDS(user, visits, coupon, euros, home, items);
MESH_METHODS(user, visit, pay, doubled, show);

} // namespace v1

namespace v2
{

struct place {
    std::string city;
    int zip = 0;
};
MESH_FIELDS(place, city, zip);

struct line : item {
    bool gift = false;
};
MESH_FIELDS(line, sku, qty, price, gift);

struct user {
    int logins = 0;
    std::int64_t cents = 0;
    place home;
    std::vector<line> items;
    std::string email;

    static void upgrade_fields(mesh::rest &fields)
    {
        fields.rename("mail", "email");
        if (const auto euros = fields.take<double>("euros"))
            fields.put("cents", std::llround(*euros * 100));
    }
    int visit()
    {
        return ++logins;
    }
    void move(int zip, std::string address)
    {
        home.zip = zip;
        email = std::move(address);
    }
    void buy(mesh::process &self)
    {
        items.emplace_back();
        plan(self);
    }
    void plan(mesh::process &self)
    {
        self.remind("move", 1min, &user::move, 2, "reminded");
    }
    void tell(mesh::process &self, const std::string &whom) const
    {
        self.get<user>("shop", whom).post(&user::move, 1, "posted");
    }
    user show() const
    {
        return *this;
    }
};
MESH_FIELDS(user, logins, cents, home, items, email);
MESH_SAVED_AS(user, logins, visits);
MESH_DROPPED_FIELDS(user, coupon);
MESH_METHODS(user, visit, move, buy, plan, tell, show);

} // namespace v2

void add_v1(mesh::node_ref node)
{
    node.add<v1::user>("User", mesh::durable);
}

void add_v2(mesh::node_ref node)
{
    node.add<v2::user>("User", mesh::durable);
}

// Replaces a node as a rolling upgrade does: the new one joins, and takes half of the ids before the old one ends.
template <class F> void replace(world &w, mesh::node_ref &node, F add, int &visits)
{
    const mesh::node_ref old = std::exchange(node, w.start(add));
    for (const bool both : {true, false}) {
        if (!both)
            w.kill(old);
        visits++;
        for (int id = 0; id < 8; id++)
            CHECK(node.get<v1::user>("shop", std::to_string(id)).call(&v1::user::visit) == visits);
    }
}

void upgrade_and_back()
{
    world w;
    mesh::node_ref node = w.start(add_v1);
    int visits = 0;
    replace(w, node, add_v2, visits);
    std::string old_id; // The id of a process that started on the first version.
    for (int id = 0; id < 8; id++)
        if (node.get<v2::user>("shop", std::to_string(id)).call(&v2::user::show).cents == 150)
            old_id = std::to_string(id);
    CHECK_TEXT(ask(node, "User", R"({:move, 75, "a@b"})", old_id), ":ok");
    CHECK(node.get<v1::user>("shop", old_id).call(&v1::user::show).visits == 2); // A reply may have unknown fields.

    replace(w, node, add_v1, visits);
    CHECK_TEXT(ask(node, "User", ":show", old_id),
               R"(%{coupon: "free", euros: 1.5, home: %{city: "", zip: 75}, items: [], visits: 4})");
    replace(w, node, add_v2, visits);
    CHECK_TEXT(ask(node, "User", ":show", old_id),
               R"(%{cents: 150, email: "a@b", home: %{city: "", zip: 75}, items: [], visits: 6})");

    // If the first version changes a field that the second has converted, the restore fails, so that neither value is
    // lost.
    replace(w, node, add_v1, visits);
    CHECK_TEXT(ask(node, "User", "{:pay, 1}", old_id), ":ok");
    w.kill(node);
    CHECK_TEXT(
        ask(w.start(add_v2), "User", ":show", old_id),
        R"(MESH_EINIT {:restore, {:MESH_ENOMATCH, "field cents: saved in its old and its new form, which differ"}})");
}

void refused_reads_keep_the_data()
{
    world w;
    mesh::node_ref node = w.start(add_v1);
    // This records the first version in the store, so that it may return later.
    CHECK_TEXT(ask(node, "User", ":visit", "other"), "1");
    w.kill(std::exchange(node, w.start(add_v2)));
    CHECK_TEXT(ask(node, "User", ":buy"), ":ok");
    w.kill(std::exchange(node, w.start(add_v1)));
    CHECK_TEXT(ask(node, "User", ":visit"),
               R"(MESH_EINIT {:restore, {:MESH_ENOMATCH, "field items[0]: unknown field :gift"}})");
    w.kill(std::exchange(node, w.start(add_v2)));
    mesh_test_advance(300000);
    const v2::user kept = node.get<v2::user>("shop", "a").call(&v2::user::show);
    CHECK(kept.items.size() == 1 && kept.logins == 0 && kept.email == "reminded");
}

void an_infinity_is_sent_and_saved()
{
    world w;
    const mesh::node_ref node = w.start(add_v1);
    CHECK_TEXT(ask(node, "User", "{:pay, 1.0e308}"), ":ok");
    CHECK_TEXT(ask(node, "User", ":doubled"), ":infinity");
    CHECK_TEXT(ask(node, "User", "{:pay, 1.0e308}"), ":ok");
    w.kill(node);
    CHECK(std::isinf(w.start(add_v1).get<v1::user>("shop", "a").call(&v1::user::show).euros));
}

struct crate {
    phase now = phase::empty;

    void advance()
    {
        now = next();
    }
    phase next() const
    {
        return static_cast<phase>(static_cast<int>(now) + 1);
    }
};
MESH_FIELDS(crate, now);
MESH_METHODS(crate, advance, next);

void values_without_a_term()
{
    world w;
    const mesh::node_ref node = w.start([](mesh::node_ref n) { n.add<crate>("Crate"); });
    CHECK_TEXT(ask(node, "Crate", ":advance"), ":ok");
    CHECK_TEXT(ask(node, "Crate", ":next"), R"(MESH_ECRASHED {:bad_result, "MESH_EINVAL"})");
    CHECK_TEXT(ask(node, "Crate", ":advance"),
               R"(MESH_ECRASHED {:snapshot, {:MESH_EINVAL, "field now: no term can represent it"}})");
}

// A saved message for an unknown method uses up its attempts, and is then kept as a dead letter.
void saved_messages_without_a_method()
{
    world w;
    const mesh::node_ref old = w.start(add_v1), node = w.start(add_v2);
    std::string sender, receiver;
    for (int id = 0; id < 8; id++)
        (ask(node, "User", R"({:move, 0, ""})", std::to_string(id)) == ":ok" ? sender : receiver) = std::to_string(id);
    node.get<v2::user>("shop", sender).call(&v2::user::tell, receiver);
    mesh_test_advance(60000);
    CHECK(times_logged("post given up; it returns to its sender") == 1 && times_logged("kept as a dead letter") == 1);
    CHECK(times_logged("reason={:refused, {:unknown_method, :move}}") > 0);
    CHECK(old.get<v1::user>("shop", receiver).call(&v1::user::visit) == 1);

    // A reminder has more attempts, so a version that has its method can still take it.
    node.get<v2::user>("shop", sender).call(&v2::user::plan);
    w.kill(node);
    logged.clear();
    mesh_test_advance(600000);
    const std::size_t attempts = times_logged("message failed");
    CHECK(attempts > 3 && attempts < 15 && times_logged("{:refused, {:unknown_method, :move}}") >= attempts);
    w.kill(old);
    const mesh::node_ref next = w.start(add_v2);
    mesh_test_advance(3600000);
    CHECK_TEXT(next.get<v2::user>("shop", sender).call(&v2::user::show).email, "reminded");
}

// A module with a field table keeps the fields that only the class has, and the other way round.
void to_c_and_back()
{
    world w;
    const auto add_c = [](mesh::node_ref to) { to.add(c_user); };
    mesh::node_ref node = w.start(add_c);
    // This records the C version in the store.
    CHECK(ask(node, "User", ":visit", "other").find("visits: 1") != std::string::npos);
    w.kill(std::exchange(node, w.start(add_v2)));
    CHECK(ask(node, "User", ":buy") == ":ok" && ask(node, "User", R"({:move, 75, "a@b"})") == ":ok");
    w.kill(std::exchange(node, w.start(add_c)));
    CHECK_TEXT(
        ask(node, "User", ":visit"),
        R"(%{home: %{city: "", zip: 75}, items: [%{gift: false, price: 0.0, qty: 1, sku: ""}], level: :gold, visits: 1})");
    w.kill(std::exchange(node, w.start(add_v2)));
    CHECK_TEXT(ask(node, "User", ":visit"), "2");
    CHECK_TEXT(
        ask(node, "User", ":show"),
        R"(%{cents: 0, email: "a@b", home: %{city: "", zip: 75}, items: [%{gift: false, price: 0.0, qty: 1, sku: ""}], visits: 2})");
    w.kill(std::exchange(node, w.start(add_c)));
    // The level was still :gold before this visit toggled it.
    CHECK(ask(node, "User", ":visit").find("level: :basic, visits: 3}") != std::string::npos);
}

// ---- Untyped handlers beside methods ----

struct mixed {
    int highest = 0;
    mesh::rest rest;
    int raise(int to)
    {
        rest.put("saw" + std::to_string(to), true); // This stands for a field of a later version.
        return highest = std::max(highest, to);
    }
    mesh::reply handle_call(mesh::process &, mesh::term message) const
    {
        return std::tuple(message, highest, rest.has("saw4") && rest.has("saw9"));
    }
    void conflict(mesh::process &, const mixed &other)
    {
        highest = std::max(highest, other.highest);
    }
};
MESH_FIELDS(mixed, highest, rest);
MESH_METHODS(mixed, raise);

void other_handlers()
{
    world w;
    CHECK(error_of([] { (void)mesh::node_ref(nullptr).get<mixed>("shop", "a"); }) == MESH_ENOMODULE);
    const auto add = [](mesh::node_ref node) { node.add<mixed>("Mixed"); };
    const mesh::node_ref a = w.start(add), b = w.start(add);
    mesh_test_cut(a.get(), b.get());
    mesh_test_advance(10000);
    CHECK(a.get<mixed>("shop", "a").call(&mixed::raise, 9) == 9);
    mesh_test_advance(1000);
    CHECK(b.get<mixed>("shop", "a").call(&mixed::raise, 4) == 4);
    mesh_test_heal();
    mesh_test_advance(10000);
    CHECK_TEXT(ask(a, "Mixed", ":other"), "{:other, 9, true}");
}

struct forum {
    int promotions = 0, lines = 0;

    void init(mesh::process &self)
    {
        self.subscribe("all");
    }
    void promote(std::optional<std::string>)
    {
        promotions++;
    }
    void repeat(mesh::process &self, const std::string &text)
    {
        self.send_after(std::chrono::milliseconds(1), text);
        self.remind("again", std::chrono::milliseconds(1), std::chrono::milliseconds(0), text);
    }
    void handle_info(mesh::process &, mesh::term)
    {
        lines++;
    }
    std::pair<int, int> counts() const
    {
        return {promotions, lines};
    }
};
MESH_FIELDS(forum, promotions, lines);
MESH_METHODS(forum, promote, repeat, counts);

void text_in_an_info_names_no_method()
{
    world w;
    const mesh::node_ref node = w.start([](mesh::node_ref to) { to.add<forum>("Forum", mesh::durable); });
    const std::string name = "promote";
    CHECK_TEXT(ask(node, "Forum", R"(["repeat", "promote"])"), ":ok");
    node.publish("all", name);
    node.publish("all", std::pair(name, name));
    node.publish("all", std::vector{name, name});
    mesh_test_advance(2000);
    CHECK_TEXT(ask(node, "Forum", ":counts"), "{0, 5}");
    node.publish("all", mesh::message_for(&forum::promote, name));
    node.publish("all", "promote"_atom);
    mesh_test_advance(1);
    CHECK_TEXT(ask(node, "Forum", ":counts"), "{2, 5}");
}

// ---- Plugins ----

// Two copies of a plugin stand for two versions of it, and must not share their tables.
void plugins(const char *path)
{
    char copy[] = "/tmp/mesh-typed-XXXXXX";
    close(mkstemp(copy));
    std::ofstream(copy, std::ios::binary) << std::ifstream(path, std::ios::binary).rdbuf();
    for (const char *file : {path, static_cast<const char *>(copy)}) {
        world w;
        const mesh::node_ref node =
            w.start([&](mesh::node_ref to) { mesh::check(mesh_load_modules(to.get(), file, nullptr, nullptr)); });
        CHECK_TEXT(ask(node, "Tally", "{:add, 1}"), "1");
        CHECK_TEXT(ask(node, "Relay", "{:add, 2}"), "5");
        CHECK_TEXT(ask(node, "Silent", "nil"), "MESH_ENOREPLY nil");
    }
    unlink(copy);
}

} // namespace

int main()
{
    calls();
    wrong_messages();
    deferred_replies();
    reminders_and_posts();
    reminder_of_every_start();
    tags();
    read_only_steps();
    upgrade_and_back();
    refused_reads_keep_the_data();
    saved_messages_without_a_method();
    to_c_and_back();
    an_infinity_is_sent_and_saved();
    values_without_a_term();
    other_handlers();
    text_in_an_info_names_no_method();
    plugins(TYPED_PLUGIN);
    return failures != 0;
}
