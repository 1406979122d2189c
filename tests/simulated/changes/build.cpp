// The modules of the matrix of changes.
//
// A class for each type in each place would take minutes to compile. So the classes here hold a `slot`, which has the
// codec and the description of whichever type its version has. Keys and whole states have classes of their own.
#include "simulated/changes/build.hpp"

#include <functional>

#include <mesh_test.h>

static const type *slot_types[2];

template <int Version> struct slot {
    object held = slot_types[Version]->create();
};

template <int Version> struct mesh::codec<slot<Version>> {
    static constexpr bool owns = true;
    static int put(mesh_buf *buf, const slot<Version> &from) noexcept
    {
        return slot_types[Version]->put(buf, from.held.get());
    }
    static int get(mesh_reader *r, slot<Version> &out, detail::reading *how = nullptr)
    {
        return slot_types[Version]->get(r, out.held.get(), how);
    }
};

template <int Version> struct mesh::detail::shaped<slot<Version>> {
    static inline detailed_shape value;
};

// ---- Posts. The receiver always asks for a redelivery, so the posts are still pending for the next build ----

constexpr std::uint32_t post_delay_ms = 200;
// The meaning of each delivered post's argument, by the receiver's id.
static std::map<std::string, std::string> posts_taken;

void take_post(mesh::process &self, const std::string &argument)
{
    posts_taken.emplace(self.id(), argument);
    self.retry_after(std::chrono::milliseconds(post_delay_ms));
}

static void post_value(mesh::process &self, const type &of, void *value)
{
    self.post({"app", "Holder", self.id()}, std::pair(mesh::atom("take"), of.term_of(value).view()));
}

// Handles a post. At its first delivery, the build posts the value again in its own encoding, just as it writes back
// any other value that it has read.
static void take_value(mesh::process &self, const type &of, void *value)
{
    if (posts_taken.emplace(self.id(), of.meaning_of(value)).second)
        post_value(self, of, value);
    else
        take_post(self, of.meaning_of(value));
}

// A C struct that is read from a term.
struct c_value {
    c_value(const type &of, mesh_term from) : arg(c_type_arg(of.c, bytes))
    {
        mesh::check(mesh_struct_read(from, arg, nullptr));
    }
    c_value(const c_value &) = delete;
    ~c_value()
    {
        mesh_struct_free(arg);
    }
    alignas(std::max_align_t) char bytes[C_TYPE_BYTES] = {};
    mesh_arg arg;
};

template <int Version> static int take_post_in_c(mesh_process *raw, void *, mesh_term message)
{
    return mesh::detail::guarded(raw, [&](mesh::process &self) {
        const type &of = *slot_types[Version];
        mesh::term argument;
        mesh::check(mesh_match(message, "{:take, ~t}", &argument));
        take_value(self, of, c_value(of, argument).bytes);
    });
}

// ---- Modules. The value is the first member of each state ----

template <int Version> struct with_field {
    slot<Version> value;
    friend MESH_FIELDS(with_field, value);
    friend MESH_METHODS(with_field);
};

template <int Version> struct with_nested {
    with_field<Version> inner;
    friend MESH_FIELDS(with_nested, inner);
    friend MESH_METHODS(with_nested);
};

template <int Version> struct with_rows {
    mesh::table<int, slot<Version>> rows{"rows"};
    friend MESH_FIELDS(with_rows);
    friend MESH_METHODS(with_rows);
    friend MESH_TABLES(with_rows, rows);
};

template <int Version> struct with_method {
    void take(mesh::process &self, const slot<Version> &value)
    {
        take_value(self, *slot_types[Version], value.held.get());
    }
    friend MESH_FIELDS(with_method);
    friend MESH_METHODS(with_method, take);
};

bool fits(const type &of, place where)
{
    if (of.post != nullptr)
        return where == place::post;
    if (where == place::key || where == place::tag)
        return of.key_bytes != nullptr;
    return where != place::state || of.c != nullptr || of.as_state.size != 0;
}

template <int Version> static mesh_module module_in_c(const c_type &of, place where)
{
    static const mesh_field none[1] = {};
    mesh_module made{};
    made.size = sizeof made;
    made.name = "Holder";
    made.fields = where == place::state    ? of.fields
                  : where == place::field  ? of.in_field
                  : where == place::nested ? of.in_nested
                                           : none;
    made.methods = where == place::post ? of.methods : nullptr;
    made.handle_cast = take_post_in_c<Version>;
    return made;
}

template <int Version> static mesh_module module_for(const type &of, place where)
{
    slot_types[Version] = &of;
    if (of.c != nullptr)
        return module_in_c<Version>(*of.c, where);
    mesh::detail::shaped<slot<Version>>::value = *of.shape;
    switch (where) {
    case place::state:
        return of.as_state;
    case place::field:
        return mesh::typed_module<with_field<Version>>("Holder");
    case place::nested:
        return mesh::typed_module<with_nested<Version>>("Holder");
    case place::row:
        return mesh::typed_module<with_rows<Version>>("Holder");
    case place::post:
        return of.post != nullptr ? of.as_receiver : mesh::typed_module<with_method<Version>>("Holder");
    default:
        return of.as_key;
    }
}

static std::function<void(mesh::process &, void *state)> current_job;

static int run_job(mesh_process *raw, void *state, mesh_from from, mesh_term message)
{
    const int error = mesh::detail::guarded(raw, [&](mesh::process &self) { current_job(self, state); });
    return error != MESH_OK ? error : mesh_reply(from, message);
}

mesh_module version::module() const
{
    mesh_module made = number == 0 ? module_for<0>(of, where) : module_for<1>(of, where);
    made.durable = true;
    made.traits &= ~std::uint32_t{MESH_MODULE_NO_INIT_}; // A sample must be saved even if it equals the default state.
    made.handle_call = run_job;
    made.post_attempts = 100;
    made.post_retry_ms = post_delay_ms;
    if (!described) {
        made.shape = nullptr;
        made.methods = nullptr;
    }
    return made;
}

// ---- Rows and keys ----

template <int Version> static object typed_row(const object &replacement)
{
    auto rows = with_rows<Version>().rows;
    const slot<Version> row = replacement ? slot<Version>{replacement} : rows.at(1);
    rows.put(1, row);
    return row.held;
}

static object decoded(const type &of, mesh_term term)
{
    object value = of.create();
    mesh::detail::reading how(mesh::detail::source::saved);
    mesh_reader r = mesh_reader_of(term);
    mesh::check(of.get(&r, value.get(), &how));
    return value;
}

static std::string put_plain_row(mesh::process &self, const type &of, void *value)
{
    mesh::check(mesh_table_put(self.get(), "rows", mesh_key_int(1), of.term_of(value).view()));
    return of.meaning_of(value);
}

// Writes the replacement into the row. If there is none, reads the row and writes it back. Returns the meaning of the
// written value.
static std::string rewrite_row(mesh::process &self, const version &v, const object &replacement)
{
    if (v.described && v.of.c == nullptr)
        return v.of.meaning((v.number == 0 ? typed_row<0>(replacement) : typed_row<1>(replacement)).get());
    if (replacement)
        return put_plain_row(self, v.of, replacement.get());
    mesh_result row;
    mesh::check(mesh_table_get(self.get(), "rows", mesh_key_int(1), &row));
    if (v.of.c != nullptr)
        return put_plain_row(self, v.of, c_value(v.of, row.value).bytes);
    return put_plain_row(self, v.of, decoded(v.of, row.value).get());
}

// Returns the sample with this meaning, or null.
static object sample_meaning(const type &of, const std::string &wanted)
{
    for (const object &sample : of.samples)
        if (of.meaning(sample.get()) == wanted)
            return sample;
    return nullptr;
}

// The next two functions look up the table's only row. They use the saved key if it is among the type's samples, and
// otherwise find the key by a scan.
static std::string load_typed_key(const type &of, const std::string &saved)
{
    object key = sample_meaning(of, saved);
    const bool found = (key || of.first_key((key = of.create()).get())) && of.prune_and_find(key.get());
    return found ? of.meaning(key.get()) : "missing";
}

static std::string load_plain_key(mesh::process &self, const type &of, const std::string &saved)
{
    mesh_cursor cursor;
    mesh_row row;
    mesh::buffer term;
    mesh::check(mesh_table_scan(self.get(), "rows", nullptr, &cursor));
    mesh::check(mesh_table_next(self.get(), &cursor, &row));
    mesh::check(mesh_key_to_term(row.key, &term));
    object key = sample_meaning(of, saved);
    key = key ? key : decoded(of, term.view());
    return of.key_bytes(key.get()) == mesh::detail::view_of(row.key) ? of.meaning(key.get()) : "missing";
}

// ---- Builds ----

static mesh::node_options options_with(mesh_store *store, std::string *log)
{
    mesh::node_options options;
    options.store = store;
    options.reloadable = true;
    options.log_context = log;
    options.log = [](void *context, const mesh_log_event *event) {
        std::string &lines = static_cast<std::string *>(context)->append(event->message);
        for (const mesh_log_field *field = event->fields; field != event->fields + event->count; field++)
            if (field->kind != MESH_LOG_NUMBER)
                lines.append(" ").append(field->key).append("=").append(mesh::detail::view_of(field->bytes));
        lines += '\n';
    };
    return options;
}

build::build(const version &v, mesh_store *store) : version_(v), node_(options_with(store, &log_))
{
    posts_taken.clear();
    node_.add(v.module());
    node_.add_capability("app");
    // The delay of a refused post doubles, so it is tried after 1, 3 and 7 delays, and by the next build after 15.
    mesh_test_advance(v.where == place::post ? 10 * post_delay_ms : 0);
}

template <class F> bool build::in_handler(const std::string &id, F job)
{
    current_job = job;
    return mesh_test_call(node_.get(), "app", "Holder", id.c_str(), ":ok") == std::string(":ok");
}

static void *value_in(void *state, const version &v)
{
    return v.where == place::state || v.of.c != nullptr ? state : static_cast<object *>(state)->get();
}

bool build::save(const std::string &id, const object &value)
{
    const version &v = version_;
    return in_handler(id, [&](mesh::process &self, void *state) {
        if (v.where == place::row)
            rewrite_row(self, v, value);
        else if (v.of.post != nullptr)
            v.of.post(self);
        else if (v.where == place::post)
            post_value(self, v.of, value.get());
        else if (v.where == place::key && v.described)
            v.of.put_key(value.get());
        else if (v.where == place::key)
            mesh::check(mesh_table_put(self.get(), "rows", mesh::bytes(v.of.key_bytes(value.get())), mesh::term()));
        else if (v.where == place::tag)
            mesh::check(mesh_tag(self.get(), "tag", mesh::bytes(v.of.key_bytes(value.get()))));
        else
            v.of.set(value_in(state, v), value.get());
    });
}

extern "C" void retire_records(mesh_node *node, const char *module);

// A C module cannot hide its types, because its field table describes them. If this build is meant to hide them, the
// store's records of its types are deleted instead.
build::~build()
{
    const bool is_in_state = version_.where != place::row && version_.where != place::post;
    if (version_.described || version_.of.c == nullptr || !is_in_state)
        return;
    // A step makes the node record the types, so that there is a record to delete.
    in_handler("recorder " + std::to_string(version_.number), [](mesh::process &, void *) {});
    mesh_test_advance(100);
    retire_records(node_.get(), "Holder");
}

std::optional<std::string> build::load(const std::string &id, const std::string &saved)
{
    const version &v = version_;
    if (v.where == place::post)
        return posts_taken.count(id) != 0 ? std::optional(posts_taken[id]) : std::nullopt;
    std::string found;
    const bool answered = in_handler(id, [&](mesh::process &self, void *state) {
        if (v.where == place::row)
            found = rewrite_row(self, v, nullptr);
        else if (v.where == place::key)
            found = v.described ? load_typed_key(v.of, saved) : load_plain_key(self, v.of, saved);
        else
            found = v.of.meaning_of(value_in(state, v));
    });
    return answered ? std::optional(found) : std::nullopt;
}

std::optional<std::set<std::string>> build::find(mesh_bytes mesh_query::*condition, const object &bound)
{
    const std::string bytes = version_.of.key_bytes(bound.get());
    mesh_query query{};
    query.capability = "app";
    query.module = "Holder";
    query.tag = "tag";
    query.*condition = mesh::bytes(bytes);
    mesh_found page;
    if (mesh_find(node_.get(), &query, &page) != MESH_OK)
        return std::nullopt;
    std::set<std::string> ids;
    for (std::size_t i = 0; i < page.count; i++)
        ids.emplace(mesh::detail::view_of(page.match[i].id));
    mesh_found_release(&page);
    return ids;
}

bool build::reload(const version &next)
{
    const mesh_module module = next.module();
    const mesh_module *const modules[] = {&module};
    return mesh_replace_modules(node_.get(), modules, 1, nullptr) == MESH_OK;
}
