// One build of an application: a node whose only module keeps values of one type in one place, a value for each id.
#ifndef MESH_TEST_CHANGES_BUILD_HPP
#define MESH_TEST_CHANGES_BUILD_HPP

#include "simulated/changes/type.hpp"

// `state` is a struct that is the actor itself, `field` a member of the actor, and `nested` a member of a member.
enum class place { state, field, nested, row, post, key, tag };

bool fits(const type &, place);

struct version {
    int number; // 0 or 1; two versions that exist at the same time have different numbers
    const type &of;
    place where;
    // If false, the build hides its types, which shows what the bytes alone would do.
    bool described;

    mesh_module module() const;
};

class build
{
  public:
    build(const version &, mesh_store *);
    ~build();

    // Returns false if the value is refused.
    bool save(const std::string &id, const object &value);
    // Returns the meaning of an id's value, which it also writes back, or nothing if it is refused.
    // saved: the meaning that was saved, by which a key is looked up.
    std::optional<std::string> load(const std::string &id, const std::string &saved);
    // Returns the ids whose tags meet one condition of a query, or nothing if it is refused.
    std::optional<std::set<std::string>> find(mesh_bytes mesh_query::*condition, const object &bound);
    // Returns false if the reload is refused.
    bool reload(const version &);
    // Returns the node's log so far, a line for each event.
    const std::string &log() const
    {
        return log_;
    }

  private:
    template <class F> bool in_handler(const std::string &id, F job);

    version version_;
    std::string log_;
    mesh::node node_;
};

#endif
