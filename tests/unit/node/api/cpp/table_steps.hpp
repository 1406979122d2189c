// An untyped durable module, whose steps run the functions that a test passes to it.
#ifndef TESTS_TABLE_STEPS_HPP
#define TESTS_TABLE_STEPS_HPP

#include <mesh_test.hpp>

#include "unit/node/api/cpp/check.hpp"

class table_steps : public mesh::test
{
  public:
    table_steps() : test({1, 1, quiet(1)})
    {
        mesh::module<runner> module("Runner");
        module.durable = true;
        add(module);
        add_capability("tests");
    }
    void run(const char *id, std::function<void()> step)
    {
        runner::step = std::move(step);
        call<bool>({"tests", "Runner", id}, mesh::nil);
    }

  private:
    struct runner {
        static inline std::function<void()> step;

        bool handle_call(mesh::process &, mesh::term)
        {
            step();
            return true;
        }
        mesh::value snapshot(mesh::process &) const
        {
            return 0;
        }
        void restore(mesh::process &, mesh::term)
        {
        }
    };
};

#endif
