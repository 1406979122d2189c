// The rules of the matrix of changes.
//
// Each change is run twice. In the first run the builds hide their types, so nothing protects the data, and what
// happens to the values decides which verdict is right. In the second run the builds describe their types. Mesh must
// then announce that verdict, misread no value, and refuse no more than it has to.
#include "simulated/changes/judge.hpp"

#include <cstdio>

#include <mesh_test.h>

#include "simulated/changes/build.hpp"

extern "C" {
#include "base/schema/schema.h"
}

static const char *const place_names[] = {"state", "field", "nested", "row", "post", "key", "tag"};

// The meanings of the saved values, by id.
using saved_values = std::map<std::string, std::string>;

static saved_values save_samples(build &node, const type &of, const std::string &prefix)
{
    saved_values saved;
    for (std::size_t i = 0; i < of.samples.size(); i++)
        if (node.save(prefix + std::to_string(i), of.samples[i]))
            saved[prefix + std::to_string(i)] = of.meaning_of(of.samples[i].get());
    return saved;
}

// Counts the outcomes of reading a set of saved values. A value is `reduced` if it has lost a part.
struct tally {
    std::size_t equal = 0, reduced = 0, refused = 0, wrong = 0;
    std::string text;
};

// A number in a post is rounded to fit the receiver's parameter (docs/reference/types.md#rounding). Such rounding must
// get the same verdict and warning as a refusal. No other value may be rounded.
template <class Float> static bool is_rounded(const std::set<std::string> &had, const std::set<std::string> &has)
{
    std::set<std::string> rounded;
    for (const std::string &word : had) {
        char *end = nullptr;
        const long double number = std::strtold(word.c_str(), &end);
        rounded.insert(*end == '\0' && has.count(word) == 0 ? meaning(static_cast<Float>(number)) : word);
    }
    return had != has && rounded == has;
}

static tally load_all(build &node, const saved_values &saved, place where)
{
    tally made;
    for (const auto &[id, before] : saved) {
        const std::optional<std::string> after = node.load(id, before);
        const auto had = words_of(before), has = words_of(after.value_or(""));
        if (!after || (where == place::post && (is_rounded<float>(had, has) || is_rounded<double>(had, has))))
            made.refused++;
        else if (has == had)
            made.equal++;
        else if (std::includes(had.begin(), had.end(), has.begin(), has.end()))
            made.reduced++;
        else
            made.wrong++;
        made.text += " [" + before + " -> " + after.value_or("refused") + "]";
    }
    return made;
}

// Begins and ends a simulation of the test kit, with an empty store.
struct simulation {
    simulation()
    {
        mesh_test_begin(0);
        store = mesh_test_store();
    }
    simulation(const simulation &) = delete;
    ~simulation()
    {
        mesh_test_end();
    }
    mesh_store *store;
};

// Runs an upgrade and a roll-back. The first build saves its samples. The next build reads them, and saves its own. The
// first build then reads both sets. If it sees only a part of a newer value, the next build reads that value again, to
// learn whether the other part was kept.
struct history {
    history(const version &first, const version &next)
    {
        const simulation test;
        std::optional<build> node(std::in_place, first, test.store);
        const saved_values old_values = save_samples(*node, first.of, "old");
        node.emplace(next, test.store);
        forward = load_all(*node, old_values, first.where);
        const saved_values new_values = save_samples(*node, next.of, "new");
        mesh_test_advance(100);
        log = node->log();
        node.emplace(first, test.store);
        back = load_all(*node, new_values, first.where);
        own = load_all(*node, old_values, first.where);
        if (back.reduced > 0)
            again = load_all(node.emplace(next, test.store), new_values, first.where);
        saved_all = old_values.size() == first.of.samples.size() && new_values.size() == next.of.samples.size();
    }
    std::string text() const
    {
        return "\n    forward:" + forward.text + "\n    back:" + back.text + "\n    own:" + own.text +
               "\n    again:" + again.text;
    }

    tally forward, back, own, again;
    bool saved_all;
    std::string log; // the log of the next build
};

// A key type that reads none of the saved keys has another encoding, so its range scans would select arbitrary rows.
// That counts as a misread too.
static bool is_misread(const tally &read, place where)
{
    return read.wrong > 0 || (where == place::key && read.equal == 0);
}

static schema_verdict observed_verdict(const history &bare, place where)
{
    if (is_misread(bare.forward, where))
        return SCHEMA_MISREADS;
    if (bare.forward.refused > 0)
        return SCHEMA_UNREADABLE;
    if (bare.forward.reduced > 0)
        return SCHEMA_ORPHANS;
    return bare.back.refused + bare.back.wrong + bare.own.refused + bare.own.reduced + bare.again.reduced > 0
               ? SCHEMA_ONE_WAY
               : SCHEMA_SAFE;
}

// Checks one change, in one direction and in one place.
class trial
{
  public:
    trial(const change &of, place where, bool undone)
        : of_(of), where_(where),
          undone_(undone), first_{0, undone ? of.to : of.from, where, true}, next_{1, undone ? of.from : of.to, where,
                                                                                   true}
    {
    }

    // Returns the number of failed checks.
    int run()
    {
        if (where_ == place::tag)
            check_tags();
        else
            check_values();
        return failures_;
    }

  private:
    void expect(bool holds, const std::string &rule)
    {
        if (holds)
            return;
        std::fprintf(stderr, "FAIL: %s%s, in a %s: %s%s\n", of_.name, undone_ ? " (undone)" : "",
                     place_names[static_cast<int>(where_)], rule.c_str(), failures_ == 0 ? evidence_.c_str() : "");
        failures_++;
    }

    schema_verdict predict()
    {
        const mesh_module first = first_.module(), next = next_.module();
        mesh::buffer before, after;
        mesh::check(schema_of_module(&first, &before));
        mesh::check(schema_of_module(&next, &after));
        const auto note = [](void *context, const schema_difference *difference) {
            trial &self = *static_cast<trial *>(context);
            char line[SCHEMA_TEXT_BYTES];
            self.evidence_.append("\n    ").append(schema_format("Holder", difference, line, sizeof line));
            self.paths_[difference->verdict] = difference->path;
            self.expect(difference->verdict < SCHEMA_ORPHANS || *difference->remedy != '\0', "a warning has a remedy");
        };
        return schema_compare(before.view(), after.view(), note, this);
    }

    void check_values()
    {
        const history bare({0, first_.of, where_, false}, {1, next_.of, where_, false});
        const schema_verdict observed = observed_verdict(bare, where_);
        evidence_ = bare.text();
        expect(bare.saved_all, "both builds save their samples");
        // The tables of a C module have no types, so there is no verdict to check.
        if (where_ == place::row && (first_.of.c != nullptr || next_.of.c != nullptr))
            return expect(bare.forward.wrong + bare.back.wrong + bare.own.wrong == 0, "no value is misread");
        const schema_verdict predicted = predict();
        check_verdict(observed, predicted);
        if (of_.refused == refused_both_ways || (of_.refused == refused_forward && !undone_)) {
            check_refusal();
        } else {
            check_restart(bare, predicted);
            check_reload(predicted);
        }
        if (!undone_)
            std::printf(" %s: %s;", place_names[static_cast<int>(where_)], schema_verdict_name(predicted));
    }

    void check_verdict(schema_verdict observed, schema_verdict predicted)
    {
        const schema_verdict verdicts[] = {SCHEMA_SAFE, SCHEMA_ONE_WAY, SCHEMA_ORPHANS, SCHEMA_UNREADABLE,
                                           SCHEMA_MISREADS};
        const std::string name = schema_verdict_name(observed);
        if (of_.listed == renames || of_.listed == pins) {
            expect(observed == SCHEMA_SAFE, "every value is equal");
            expect(predicted <= (of_.listed == pins ? SCHEMA_SAFE : SCHEMA_UNCHECKED), "there is no warning");
        } else if (of_.listed == drops) {
            expect(observed == SCHEMA_ORPHANS && predicted == SCHEMA_SAFE, "the field is discarded without a warning");
        } else if (of_.listed == converts) {
            expect(observed <= SCHEMA_ONE_WAY, "the conversion keeps the values");
            expect(paths_.count(SCHEMA_UNCHECKED) != 0 && predicted <= SCHEMA_ONE_WAY, "the verdict is unchecked");
        } else {
            expect(predicted == observed, "the verdict is " + name);
            expect((where_ != place::field && first_.of.post == nullptr) || undone_ || verdicts[of_.listed] == observed,
                   "the table lists " + name);
        }
    }

    void check_restart(const history &bare, schema_verdict predicted)
    {
        const history real(first_, next_);
        evidence_ += "\n  with descriptions:" + real.text();
        expect(real.forward.wrong + real.back.wrong + real.own.wrong == 0, "no value is misread");
        expect(real.own.reduced == 0 || predicted == SCHEMA_ONE_WAY || predicted == SCHEMA_ORPHANS ||
                   of_.listed >= drops,
               "a roll-back loses nothing without notice");
        if (predicted >= SCHEMA_ONE_WAY)
            expect(real.log.find(paths_[predicted]) != std::string::npos &&
                       real.log.find(schema_verdict_name(predicted)) != std::string::npos,
                   "the log has the verdict and its path");
        else if (predicted == SCHEMA_SAFE)
            expect(real.log.find("verdict") == std::string::npos, "the log has no verdict");
        if (is_misread(bare.forward, where_))
            return expect(real.own.equal == first_.of.samples.size(), "a roll-back finds every value");
        expect(real.saved_all && real.forward.text == bare.forward.text, "the next build is not hindered");
        if (!is_misread(bare.back, where_))
            expect(real.text() == bare.text(), "the roll-back is not hindered");
    }

    void check_refusal()
    {
        const simulation test;
        std::optional<build> node(std::in_place, first_, test.store);
        const saved_values values = save_samples(*node, first_.of, "old");
        expect(!node->reload(next_), "a reload is refused");
        try {
            node.emplace(next_, test.store);
            expect(false, "a start is refused");
        } catch (const mesh::error &e) {
            expect(e.number() == MESH_ENOMATCH, "a start is refused for its types");
        }
        expect(load_all(node.emplace(first_, test.store), values, where_).equal == values.size(),
               "a roll-back finds every value");
    }

    void check_reload(schema_verdict predicted)
    {
        const simulation test;
        build node(first_, test.store);
        save_samples(node, first_.of, "old");
        expect(node.reload(next_) == (predicted != SCHEMA_MISREADS), "a reload is refused if and only if it misreads");
    }

    // Checks that each query returns the same ids as a comparison of the saved values' meanings.
    void check_queries(build &node, const type &of, const saved_values &saved)
    {
        for (const object &bound : of.samples) {
            const std::string wanted = of.meaning(bound.get());
            for (const auto condition : {&mesh_query::equal, &mesh_query::from, &mesh_query::to}) {
                const bool is_equal = condition == &mesh_query::equal, is_from = condition == &mesh_query::from;
                if (!is_equal && kind_of(of) != MESH_SHAPE_INTEGER_)
                    continue;
                std::set<std::string> ids;
                for (const auto &[id, value] : saved)
                    if (is_equal ? value == wanted : (std::stold(value) >= std::stold(wanted)) == is_from)
                        ids.insert(id);
                const auto found = node.find(condition, bound);
                expect(found == ids, std::string("the query ") +
                                         (is_equal  ? "== "
                                          : is_from ? ">= "
                                                    : "< ") +
                                         wanted + (found ? " is exact" : " is answered"));
            }
        }
    }

    // Returns the kind of a tag's type. All numbers and times count as one kind.
    static std::uint32_t kind_of(const type &of)
    {
        return of.meaning(of.create().get()) == "0" ? std::uint32_t{MESH_SHAPE_INTEGER_} : of.shape->kind;
    }

    // The store does not record the types of tags. Either a query is exact, or its node warns that the saved tags are
    // of another kind.
    void check_tags()
    {
        const bool has_other_kind = kind_of(first_.of) != kind_of(next_.of);
        const simulation test;
        std::optional<build> node(std::in_place, first_, test.store);
        saved_values saved = save_samples(*node, first_.of, "old");
        node.emplace(next_, test.store);
        if (!undone_)
            std::printf(" tag: %s;", has_other_kind ? "warns" : "exact");
        if (has_other_kind) {
            node->find(&mesh_query::equal, next_.of.samples.back());
            return expect(node->log().find("another kind") != std::string::npos, "the log has a warning");
        }
        check_queries(*node, next_.of, saved);
        saved.merge(save_samples(*node, next_.of, "new"));
        expect(saved.size() == first_.of.samples.size() + next_.of.samples.size(), "no tag is refused");
        node.emplace(first_, test.store);
        check_queries(*node, first_.of, saved);
    }

    const change &of_;
    const place where_;
    const bool undone_;
    const version first_, next_;
    std::map<schema_verdict, std::string> paths_; // the path of a predicted difference, by its verdict
    std::string evidence_;
    int failures_ = 0;
};

int judge(const change &one)
{
    int failures = 0;
    std::printf("%-52s", one.name);
    for (const place where :
         {place::state, place::field, place::nested, place::row, place::post, place::key, place::tag}) {
        if (!fits(one.from, where) || !fits(one.to, where))
            continue;
        failures += trial(one, where, false).run();
        if (one.listed < pins)
            failures += trial(one, where, true).run();
    }
    std::printf("\n");
    return failures;
}
