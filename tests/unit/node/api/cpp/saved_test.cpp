// Tests of what keeps saved data readable in C++: saved names, shapes, trials, conversions and nested nil.
#include <set>

#include <mesh_test.hpp>

#include "check.hpp"

namespace
{

namespace charge
{
struct created {
    int cents = 0;
};
MESH_FIELDS(created, cents);
} // namespace charge

namespace refund
{
struct created {
    int cents = 0;
    mesh::rest rest;
};
MESH_FIELDS(created, cents, rest);
} // namespace refund

struct voucher {
};
MESH_FIELDS(voucher);
MESH_SAVED_AS(voucher, coupon);

enum class phase { open, settled, ended, nil };
MESH_VALUES(phase, open, settled, ended, nil);
MESH_SAVED_AS(phase, settled, paid);
MESH_SAVED_AS(phase, ended, EOF);

class till
{
  public:
    void deposit(float amount)
    {
        total_ += amount;
    }
    float total() const
    {
        return total_;
    }
    void plan(mesh::process &self, double amount)
    {
        self.post({"shop", "Till", "b"}, std::tuple(mesh::atom("add"), amount));
    }

  private:
    float total_ = 0;
    friend MESH_FIELDS(till, total_);
    friend MESH_SAVED_AS(till, total_, sum);
};
MESH_METHODS(till, deposit, total, plan);
MESH_SAVED_AS(till, deposit, add);

struct untyped {
    charge::created snapshot(mesh::process &) const
    {
        return {};
    }
    void restore(mesh::process &, mesh::term)
    {
    }
};

template <class T, class = long> struct box;
template <phase, unsigned long, class> struct mixed;

} // namespace

using swapped = std::variant<refund::created, charge::created>;
MESH_SAVED_AS(swapped, (refund::created), 1);
using extended = std::variant<charge::created, refund::created, voucher>;
MESH_SAVED_AS(extended, (refund::created), created);
using plain = std::variant<long, int, int, std::pair<int, int>, voucher>;
MESH_SAVED_AS(plain, (long), 1);
MESH_SAVED_AS(plain, (2), other);
MESH_SAVED_AS(plain, (std::pair<int, int>), point);
MESH_SAVED_AS(plain, (voucher), gift);

namespace
{

std::string text_of(const mesh::value &value)
{
    char text[200];
    return mesh_inspect_text(value.view(), text, sizeof text);
}

mesh::kept_term parsed(std::string_view text)
{
    mesh::buffer out;
    mesh::check(mesh_parse(text.data(), text.size(), &out, nullptr));
    return mesh::kept_term(out.view());
}

template <class T> T reread(const mesh::value &value)
{
    return mesh::from_saved<T>(value.view());
}

template <class V> void check_tag(const V &value, const char *text)
{
    CHECK_TEXT(text_of(value), text);
    CHECK(reread<V>(value).index() == value.index());
}

void saved_names()
{
    CHECK_TEXT(text_of(std::tuple(phase::open, phase::settled, phase::ended, till())),
               "{:open, :paid, :EOF, %{sum: 0.0}}");
    CHECK(reread<phase>(mesh::atom("paid")) == phase::settled);
    CHECK(error_of([] { reread<phase>(mesh::atom("settled")); }) == MESH_ENOMATCH);
    CHECK_TEXT(text_of(mesh::message_for(&till::deposit, 2.0F)), "{:add, 2.0}");

    using original = std::variant<charge::created, refund::created>;
    check_tag(original(refund::created()), "{1, %{cents: 0}}");
    check_tag(swapped(refund::created()), "{1, %{cents: 0}}");
    check_tag(original(charge::created()), "{:created, %{cents: 0}}");
    check_tag(swapped(charge::created()), "{:created, %{cents: 0}}");
    check_tag(extended(refund::created()), "{:created, %{cents: 0}}");
    check_tag(extended(charge::created()), "{0, %{cents: 0}}");
    check_tag(extended(voucher()), "{:coupon, %{}}");
    check_tag(plain(5L), "{1, 5}");
    check_tag(plain(std::in_place_index<1>, 5), "{:integer, 5}");
    check_tag(plain(std::in_place_index<2>, 5), "{:other, 5}");
    check_tag(plain(std::pair(1, 2)), "{:point, {1, 2}}");
    check_tag(plain(voucher()), "{:gift, %{}}");
    for (const char *unknown : {"{0, 5}", "{2, 5}", "{18446744073709551615, 5}"})
        CHECK(error_of([&] { reread<plain>(parsed(unknown)); }) == MESH_ENOMATCH);
}

template <class T> const mesh_shape_details &details_of()
{
    return mesh::detail::shaped<T>::value.details;
}

void details()
{
    using mesh::detail::qualified_name;
    CHECK_TEXT(details_of<swapped>().alternatives[0], "refund::created");
    CHECK_TEXT(details_of<phase>().declared[1], "settled");
    CHECK_TEXT(qualified_name<box<std::vector<std::string>>>::value.text, "box<std::vector<std::string>,int64_t>");
    CHECK_TEXT((qualified_name<mixed<phase::open, 5, unsigned short>>::value.text), "mixed<phase::open,5,uint16_t>");
    CHECK_TEXT(qualified_name<std::chrono::minutes>::value.text, "std::chrono::duration<int64_t,std::ratio<60>>");
    CHECK(details_of<float>().flags == MESH_SHAPE_SINGLE_ && details_of<double>().flags == 0);
    CHECK(details_of<refund::created>().flags == MESH_SHAPE_KEEPS_ && details_of<charge::created>().flags == 0);
    CHECK(details_of<std::multiset<int>>().flags == MESH_SHAPE_REPEATS_ && details_of<std::set<int>>().flags == 0);
    CHECK(details_of<mesh_pid>().flags == MESH_SHAPE_HAND_WRITTEN_ && details_of<mesh::kept_term>().flags == 0);
    CHECK(details_of<std::chrono::system_clock::time_point>().flags == MESH_SHAPE_SYSTEM_CLOCK_);
}

const mesh_module_details &saved_by(const mesh_module &module)
{
    return *module.shape->details.module;
}

std::string tried(mesh_trial_fn trial, const char *text)
{
    mesh_reason why;
    return trial(parsed(text).view(), &why) == MESH_OK ? "ok" : why.text;
}

void trials()
{
    const mesh_module_details saved = saved_by(mesh::typed_module<till>("Till"));
    CHECK_TEXT(tried(saved.try_state, "%{sum: 1.5, later: 1}"), "ok");
    CHECK_TEXT(tried(saved.try_state, "%{sum: :x}"), "sum: expected float, got :x");
    CHECK_TEXT(tried(saved.try_message, "{:add, 1.5}"), "ok");
    CHECK_TEXT(tried(saved.try_message, "{:add, :x}"), "argument 1: expected float, got :x");
    CHECK_TEXT(tried(saved.try_message, "{:deposit, 1.5}"), "unknown method");
    CHECK_TEXT(saved_by(mesh::module<untyped>("Untyped")).state->name, "created");
}

void posts_are_rounded()
{
    mesh::test test;
    test.add<till>("Till", mesh::durable);
    test.add_capability("shop");
    test.get<till>("shop", "a").call(&till::plan, 1.0 / 3);
    test.advance(std::chrono::milliseconds(100));
    CHECK(text_of(test.get<till>("shop", "b").call(&till::total)) == text_of(1.0F / 3));
}

template <class T> void check_inner_nil(const T &filled)
{
    CHECK_TEXT(text_of(filled), "nil");
    CHECK(mesh_match(mesh::value(filled).view(), "nil") == MESH_OK);
    CHECK(reread<T>(filled) && !reread<T>(T()) && !reread<std::optional<voucher>>(filled));
}

void inner_nil()
{
    using twice = std::optional<std::optional<int>>;
    check_inner_nil(twice(std::in_place));
    CHECK(reread<twice>(twice(std::in_place)) == twice(std::in_place) && reread<twice>(twice(3)) == 3);
    check_inner_nil(std::optional(std::monostate()));
    check_inner_nil(std::optional(std::unique_ptr<int>()));
    check_inner_nil(std::make_shared<std::optional<int>>());
    check_inner_nil(std::optional(phase::nil));
    check_inner_nil(std::optional(parsed("nil")));
    CHECK(mesh::value().assign(std::optional<twice>(std::in_place, std::in_place)) == MESH_EINVAL);
}

struct priced {
    std::int64_t price = 0, size = 0;
    int version = 2;
    double ratio = 0;

    static void upgrade_fields(mesh::rest &fields)
    {
        // This is a deliberate mistake: it also converts a price in cents.
        if (const auto euros = fields.take<double>("price"))
            fields.put("price", std::llround(*euros * 100));
        if (fields.has("size") && !fields.has("version"))
            fields.put("size", *fields.take<int>("size") * 1024);
        if (const auto any = fields.take<double>("ratio"))
            fields.put("ratio", std::llround(*any));
    }
};
MESH_FIELDS(priced, price, size, version, ratio);

void conversions_run_once()
{
    CHECK_TEXT(tried(&mesh::detail::try_state<priced>, "%{price: 1.5}"),
               "price: upgrade_fields would convert its own result again; put it under a new name");
    CHECK(reread<priced>(reread<priced>(parsed("%{size: 2, ratio: 2.5}"))).size == 2048);
    CHECK(parsed("%{price: 1.5}").view().as<priced>().price == 150);
}

using twice_optional = std::optional<std::optional<int>>;

struct guarded {
    int version = 1, cents = 5;
    std::set<twice_optional> marks;
    std::optional<twice_optional> deep{std::in_place, std::in_place};

    static void upgrade_fields(mesh::rest &fields)
    {
        const int saved = *fields.take<int>("version");
        fields.put("version", saved);
        if (saved < 2)
            fields.put("cents", *fields.take<int>("cents") * 100);
        fields.rename("marks", "moved");
        fields.rename("moved", "marks");
    }
    void after_restore(mesh::process &)
    {
        version = 2;
    }
    void mark(twice_optional with)
    {
        marks.insert(with);
    }
    void mark_all(mesh::process &self, int count)
    {
        for (int i = 0; i < count; i++)
            for (const twice_optional &with : {twice_optional(), twice_optional(std::in_place)})
                self.post({"shop", "Guarded", std::to_string(i)}, std::tuple(mesh::atom("mark"), with));
    }
    std::pair<int, std::size_t> summary()
    {
        return {cents, marks.size()};
    }
};
MESH_FIELDS(guarded, version, cents, marks, deep);
MESH_METHODS(guarded, mark, mark_all, summary);

void late_versions_and_inner_nil_in_a_cluster()
{
    constexpr int count = 6;
    mesh::test_options options;
    options.servers = 2;
    static std::string warnings;
    options.node.log = [](void *, const mesh_log_event *event) {
        if (std::string_view(event->message) == "value would change when it is read back")
            warnings += mesh::detail::view_of(event->fields[event->count - 1].bytes);
    };
    mesh::test test(options);
    test.add<guarded>("Guarded", mesh::durable);
    test.add_capability("shop");
    test.get<guarded>("shop", "0").call(&guarded::mark_all, count);
    test.advance(std::chrono::seconds(5));
    for (int round = 0; round < 2; round++) {
        test.passivate("shop");
        test.restart();
        for (int i = 0; i < count; i++)
            CHECK_TEXT(text_of(test.get<guarded>("shop", std::to_string(i)).call(&guarded::summary)), "{500, 2}");
    }
    CHECK(warnings.find("field cents: upgrade_fields") != std::string::npos);
    CHECK(warnings.find("a nil inside two optionals") != std::string::npos);
}

struct buyer {
    int id = 1, rank = 2;
};
struct seller {
    int id = 3;
};
template <class T> class deal : public buyer, public seller
{
    T id = 4;
    friend MESH_FIELDS(deal, buyer::id, rank, seller::id, id);
    friend MESH_SAVED_AS(deal, buyer::id, from);
    friend MESH_SAVED_AS(deal, buyer::rank, level);
    friend MESH_SAVED_AS(deal, seller::id, to);
};

void namesakes()
{
    CHECK(mesh::value(deal<int>()).view() == parsed("%{from: 1, level: 2, to: 3, id: 4}").view());
}

} // namespace

int main()
{
    saved_names();
    details();
    trials();
    posts_are_rounded();
    inner_nil();
    conversions_run_once();
    late_versions_and_inner_nil_in_a_cluster();
    namesakes();
    return failures != 0;
}
