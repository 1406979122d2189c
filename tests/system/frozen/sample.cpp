// The typed C++ actor of the frozen stores: `fill` saves a value of each codec, and keys of each type. It compiles with
// the headers of every release that has typed actors. FINER_KEY changes the unit of one table's key.
#include <mesh.hpp>

using namespace std::chrono_literals;

#ifdef FINER_KEY
using moment = std::chrono::system_clock::time_point;
#else
using moment = mesh::clock::time_point;
#endif

enum class color { red, green };
MESH_VALUES(color, red, green);

struct item {
    std::string sku;
    int qty = 0;
};
MESH_FIELDS(item, sku, qty);

struct sample {
    bool flag = false;
    std::int64_t lowest = 0;
    std::uint64_t highest = 0;
    double ratio = 0;
    std::string text;
    color shade = color::red;
    std::vector<item> items;
    std::tuple<int, std::string> pair;
    std::map<int, std::string> names;
    std::optional<int> some, none = 1;
    std::optional<std::optional<int>> nested;
    std::variant<int, item> either;
    std::chrono::seconds span{};
    mesh::clock::time_point when;

    mesh::table<moment, double> readings{"readings"};
    mesh::table<std::tuple<int, std::string, color, bool, double>, item> orders{"orders"};
    mesh::log<std::string> history{"history"};

    void fill(mesh::process &self)
    {
        flag = true;
        lowest = INT64_MIN;
        highest = UINT64_MAX;
        ratio = 0.25;
        text = "größe";
        shade = color::green;
        items = {{"tea", 2}};
        pair = {7, "seven"};
        names = {{1, "one"}};
        some = 5;
        none.reset();
        nested.emplace();
        either = item{"jam", 3};
        span = 90s;
        when = mesh::clock::time_point(1500000000000ms);
        readings.put(moment(1500000000001ms), 0.5);
        orders.put({-3, "ada", color::green, true, 1.5}, item{"oil", 4});
        history.append("first");
        history.append("second");
        history.erase_before(2);
        self.tag("uptime", 1800s);
        self.tag("shade", color::green);
        self.remind("add", 24h, &sample::add, item{"reminded", 5});
        self.get<sample>("away", "twin").post(&sample::add, item{"posted", 6});
#if defined(MESH_VERSION_NUMBER) && MESH_VERSION_NUMBER >= 7000
        self.get<sample>("away", "cousin").cast(&sample::add, item{"cast", 7});
#endif
    }
    void add(const item &one)
    {
        items.push_back(one);
    }
    auto fields() const
    {
        return std::tuple(flag, lowest, highest, ratio, text, shade, pair, names, some, none, either, span, when);
    }
    std::vector<item> list() const
    {
        return items;
    }
    bool has_inner_nil() const
    {
        return nested.has_value() && !nested->has_value();
    }
    // Looks each row up by its key, which must have the encoding of the saved one.
    std::tuple<std::optional<double>, std::optional<item>, std::vector<std::string>> rows() const
    {
        return {readings.get(moment(1500000000001ms)), orders.get({-3, "ada", color::green, true, 1.5}),
                history.last(10)};
    }
    std::uint64_t append()
    {
        return history.append("third");
    }
};
MESH_FIELDS(sample, flag, lowest, highest, ratio, text, shade, items, pair, names, some, none, nested, either, span,
            when);
MESH_METHODS(sample, fill, add, fields, list, has_inner_nil, rows, append);
#ifdef MESH_TABLES
MESH_TABLES(sample, readings, orders, history);
#endif
MESH_ACTOR(sample, "Sample", mesh::durable);
