// Cron schedules in C++; see mesh/cron.h.
#ifndef MESH_CPP_CRON_HPP
#define MESH_CPP_CRON_HPP

#include <string>
#include <utility>

#include <mesh/cpp/clock.hpp>
#include <mesh/cpp/error.hpp>
#include <mesh/cron.h>

namespace mesh
{

// A cron expression in a time zone, for process::remind. It is checked when it is used.
struct cron {
    explicit cron(std::string fields, std::string in_zone = "UTC")
        : expression(std::move(fields)), zone(std::move(in_zone))
    {
    }
    // Returns the first time after `after`. Throws the errors of mesh_cron_next, whose what() names the field.
    clock::time_point next(clock::time_point after = clock::now()) const
    {
        std::uint64_t at_ms = 0;
        mesh_reason why;
        check_texts();
        check(mesh_cron_next(expression.c_str(), zone.c_str(), detail::due_ms(after), &at_ms, &why), why.text);
        return clock::time_point(clock::duration(static_cast<clock::rep>(at_ms)));
    }

    std::string expression, zone;

  private:
    friend class process;

    void check_texts() const
    {
        check(expression.find('\0') == std::string::npos ? MESH_OK : MESH_EBADCRON, "the expression has a NUL");
        check(zone.find('\0') == std::string::npos ? MESH_OK : MESH_ENOZONE, "time zone: the name has a NUL");
    }
    void set(mesh_process *self, const char *name, mesh_term message) const
    {
        check_texts();
        const int number = mesh_remind_cron(self, name, expression.c_str(), zone.c_str(), message);
        if (number == MESH_EBADCRON || number == MESH_ENOZONE)
            (void)next(); // throws with the reason
        check(number, "setting a reminder");
    }
};

} // namespace mesh

#endif
