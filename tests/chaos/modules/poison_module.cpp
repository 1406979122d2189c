// The modules of the scenario `poison`: counters for the load, and a durable process that fails on request.
//
// A counter replies to any call with its incremented value. Saved is durable, and Plain has only snapshots. A Relay
// replies to {Module, Id} with the reply of that counter, or with the negated error.
//
// Poison fails in the handler of the message that {Path, Kind} asks for, once for each id:
//
//    :call       this call
//    :post       a post that it sends to the id "to-" followed by its own
//    :returned   a post that comes back because its receiver is not durable
//    :reminder   a reminder
//
// It logs each attempt as a cast (lifetimes.h) just before it fails. :returns counts the posts that have come back.
#include <fcntl.h>
#include <time.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>
#include <stdexcept>
#include <string>

#include <mesh.hpp>

#include "chaos/lifetimes.h"

namespace
{

constexpr const char *capability = "work";

std::string text_of(mesh_bytes bytes)
{
    return {static_cast<const char *>(bytes.data), bytes.len};
}

struct counter {
    std::int64_t value = 0;

    std::int64_t handle_call(mesh::process &, mesh::term)
    {
        return ++value;
    }
    std::int64_t snapshot(mesh::process &) const
    {
        return value;
    }
    void restore(mesh::process &, mesh::term saved)
    {
        mesh::check(mesh_match(saved, "~i", &value), "reading a snapshot");
    }
};

struct relay {
    std::int64_t handle_call(mesh::process &self, mesh::term message)
    {
        mesh_bytes module{};
        mesh_request request{};
        mesh::check(mesh_match(message, "{~b, ~b}", &module, &request.id), "reading a request");
        const std::string name = text_of(module);
        request.module = name.c_str();
        request.capability = capability;
        request.timeout_ms = MESH_NEVER; // the caller's deadline applies
        mesh_result result;
        const int error = mesh_call(mesh_process_node(self.get()), &request, &result);
        std::int64_t answer = -error;
        if (error == MESH_OK)
            mesh::check(mesh_match(result.value, "~i", &answer), "reading a reply");
        mesh_result_release(&result);
        return answer;
    }
};

void log_attempt(const mesh::process &self)
{
    static const int file = open(std::getenv(LIFETIMES_VARIABLE), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    const mesh_bytes id = mesh_id(self.get());
    timespec now;
    lifetime_event e{};
    clock_gettime(CLOCK_MONOTONIC, &now);
    e.at_ns = static_cast<std::uint64_t>(now.tv_sec) * 1000000000 + static_cast<std::uint64_t>(now.tv_nsec);
    e.activation = static_cast<std::uint64_t>(getpid()) << 32;
    e.kind = LIFETIME_CAST;
    e.id_len = static_cast<std::uint8_t>(id.len < sizeof e.id ? id.len : sizeof e.id);
    std::memcpy(e.id, id.data, e.id_len);
    if (write(file, &e, sizeof e) != static_cast<ssize_t>(sizeof e))
        _exit(1); // an attempt that is not logged would be invisible to the checks
}

volatile bool endless = true;
volatile int *volatile nowhere;

__attribute__((noinline)) int recurse(const volatile char *above)
{
    volatile char frame[256];
    frame[0] = static_cast<char>(above[0] + 1);
    return endless ? recurse(frame) + frame[0] : 0;
}

[[noreturn]] void fail(const mesh::process &self, mesh::term kind)
{
    const volatile char first[1] = {0};
    log_attempt(self);
    if (mesh_match(kind, ":error") == MESH_OK)
        mesh::check(MESH_EINVAL, "failing on request"); // becomes the handler's return value
    if (mesh_match(kind, ":exception") == MESH_OK)
        throw std::runtime_error("poison");
    if (mesh_match(kind, ":segfault") == MESH_OK)
        *nowhere = 1;
    if (mesh_match(kind, ":overflow") == MESH_OK)
        recurse(first);
    std::abort();
}

struct poison {
    std::int64_t returns = 0;
    bool armed = false;

    void arm(mesh::process &self, mesh::term path, mesh::term kind)
    {
        const mesh_bytes id = mesh_id(self.get());
        const std::string to = "to-" + text_of(id);
        mesh_request post{};
        post.module = mesh_match(path, ":post") == MESH_OK ? "Poison" : "Plain";
        post.capability = capability;
        post.id = mesh_str(to.c_str());
        post.payload = kind;
        const bool reminds = mesh_match(path, ":reminder") == MESH_OK;
        mesh::check(reminds ? mesh_remind(self.get(), "poison", 0, 0, kind) : mesh_post(self.get(), &post), "arming");
        armed = true;
    }
    std::int64_t handle_call(mesh::process &self, mesh::term message)
    {
        mesh_term path, kind;
        if (mesh_match(message, "{:call, ~t}", &kind) == MESH_OK)
            fail(self, kind);
        if (!armed && mesh_match(message, "{~t, ~t}", &path, &kind) == MESH_OK)
            arm(self, path, kind);
        return returns;
    }
    void handle_cast(mesh::process &self, mesh::term kind)
    {
        fail(self, kind);
    }
    void handle_info(mesh::process &self, mesh::term message)
    {
        mesh_term kind;
        if (mesh_match(message, "{:returned, :not_durable, _, ~t}", &kind) == MESH_OK ||
            mesh_match(message, "{:reminder, _, _, _, ~t}", &kind) == MESH_OK)
            fail(self, kind);
        returns += mesh_match(message, "{:returned, :crashed, _, _}") == MESH_OK;
    }
    std::int64_t snapshot(mesh::process &) const
    {
        return 2 * returns + armed;
    }
    void restore(mesh::process &, mesh::term saved)
    {
        mesh::check(mesh_match(saved, "~i", &returns), "reading a snapshot");
        armed = returns % 2 != 0;
        returns /= 2;
    }
};

template <class T> constexpr mesh::module<T> durable(const char *name)
{
    mesh::module<T> module(name);
    module.durable = true;
    module.post_attempts = module.reminder_attempts = 4; // must match ATTEMPTS in poison.c
    module.post_retry_ms = module.reminder_retry_ms = 10;
    return module;
}

constexpr mesh::module<counter> plain_module("Plain");
constexpr mesh::module<relay> relay_module("Relay");
constexpr auto saved_module = durable<counter>("Saved");
constexpr auto poison_module = durable<poison>("Poison");

} // namespace

MESH_PLUGIN(&plain_module, &relay_module, &saved_module, &poison_module);
