// Runs a change of a type in every place where the type can be kept, and compares the outcome with Mesh's prediction.
#ifndef MESH_TEST_CHANGES_JUDGE_HPP
#define MESH_TEST_CHANGES_JUDGE_HPP

#include "simulated/changes/type.hpp"

// The expected effect of a change on a field of an actor, or on a method. For the other places and for the opposite
// change, the table lists no effect, and Mesh's prediction is only compared with the observed outcome.
enum effect {
    safe,
    one_way,
    orphans,
    unreadable,
    misreads,
    // The change is safe, but Mesh cannot tell a renamed alternative from a replaced one, and so may report it as
    // unchecked.
    //
    // The effects after `renames` rely on a remedy in the new type. Their changes are not run in the opposite
    // direction, which would remove the remedy.
    renames,
    pins,     // The change is safe, because the alternatives keep their saved names.
    drops,    // The new type discards a field on purpose, so Mesh must not warn.
    converts, // The new type's own code reads the old values, so Mesh must report it as unchecked.
};

// The directions in which Mesh must refuse the next build, because one field is gone and another is new.
enum refusal { admitted, refused_forward, refused_both_ways };

struct change {
    const char *name;
    type from, to;
    effect listed;
    refusal refused = admitted;
};

// Prints the change's verdicts and each failed check. Returns the number of failed checks.
int judge(const change &);

#endif
