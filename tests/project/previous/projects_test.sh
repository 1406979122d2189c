#!/bin/sh
# shellcheck disable=SC1091,SC2154 # the sourced files, which set the variables
# Follows the README of each kind of project that `mesh new` of the previous release writes, with this build installed.
# Without LONG_TESTS=1, it does so only if the templates have changed.
#   projects_test.sh MESH BUILD-FOLDER
. "$(dirname "$0")/tree.sh"
if is_repeat "$previous/src/cli/templates" "$root/src/cli/templates"; then
    echo "the templates are the same in this release"
    exit
fi
install_release "$release"
"$root/tests/project/install/projects_test.sh" "$build" "$old/bin/mesh"
