// Stores in C++: persisting the state of processes in SQLite or PostgreSQL.
//
//     mesh::store store("bank.db"); // or "postgresql://db/bank"
//     mesh::node_options options;
//     options.store = store.get();
//     mesh::node node(options); // destroyed before the store
#ifndef MESH_CPP_STORE_HPP
#define MESH_CPP_STORE_HPP

#include <utility>

#include <mesh/cpp/error.hpp>
#include <mesh/store.h>

namespace mesh
{

// An open store, which the destructor closes. Stop all nodes that use it first, or it stays open.
class store
{
  public:
    // Opens the store at a file path or postgresql:// URL; see mesh_store_open. Throws mesh::error, whose what() names
    // the file, the problem and the remedy.
    explicit store(const char *where)
    {
        mesh_reason why{};
        check(mesh_store_open(where, &store_, &why), why.text);
    }
    store(store &&other) noexcept : store_(std::exchange(other.store_, nullptr))
    {
    }
    store &operator=(store &&other) noexcept
    {
        std::swap(store_, other.store_);
        return *this;
    }
    ~store()
    {
        mesh_store_close(store_);
    }
    // Returns the underlying handle, for mesh::node_options and the C API.
    const mesh_store *get() const noexcept
    {
        return store_;
    }
    // Backs up a SQLite store, which may be in use, to a new file; see mesh_store_copy.
    void copy(const char *to) const
    {
        mesh_reason why{};
        check(mesh_store_copy(store_, to, &why), why.text);
    }

  private:
    mesh_store *store_ = nullptr;
};

} // namespace mesh

#endif
