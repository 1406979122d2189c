// Plays a change of a type in every place where it fits, and compares what happens with what Mesh predicts.
#ifndef MESH_TEST_CHANGES_JUDGE_HPP
#define MESH_TEST_CHANGES_JUDGE_HPP

#include "simulated/changes/type.hpp"

// What a change does to a field of an actor, or to a method. The other places, and the opposite change, are only
// observed.
enum effect {
    safe,
    one_way,
    orphans,
    unreadable,
    misreads,
    renames, // safe, but the types cannot tell a renamed alternative from a replaced one, so it may be unchecked
    // These remedies are not played as the opposite change, which would take them away.
    pins,     // safe, because alternatives keep their saved names
    drops,    // the new type discards a field on purpose, and must not be warned about
    converts, // the new type's own code reads the old values, so it must be reported as unchecked
};

// The directions in which a field is gone and another is new, so that the next build must be refused.
enum refusal { admitted, refused_forward, refused_both_ways };

struct change {
    const char *name;
    type from, to;
    effect listed;
    refusal refused = admitted;
};

// Prints the change's verdicts, and each disagreement. Returns the number of those.
int judge(const change &);

#endif
