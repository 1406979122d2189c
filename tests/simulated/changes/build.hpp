// A *build* stands for one release of an application. It is a node with one module, whose processes each keep one
// value. All values have the same type and are kept in the same place.
#ifndef MESH_TEST_CHANGES_BUILD_HPP
#define MESH_TEST_CHANGES_BUILD_HPP

#include "simulated/changes/type.hpp"

// The place in which a process keeps its value. With `state`, the value is the actor's own struct. With `field`, it is
// a member of the actor, and with `nested` a member of a member.
enum class place { state, field, nested, row, post, key, tag };

bool fits(const type &, place);

struct version {
    int number; // 0 or 1; two versions that exist at the same time have different numbers
    const type &of;
    place where;
    // If false, the build hides its types from Mesh, which shows how the saved bytes are read without any type check.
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
    // Reads the value of a process and writes it back. Returns its meaning, or nothing if the read is refused. `saved`
    // is the meaning of the value that was saved, which is needed to look up a key.
    std::optional<std::string> load(const std::string &id, const std::string &saved);
    // Returns the ids whose tags meet one condition of a query, or nothing if the query is refused.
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
