#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Runs the mixed cluster demo without a terminal, and checks its exit code and its table.
#   demo_beam_test.sh DEMO MESH MODULE SCRIPT
. "$(dirname "$0")/../../support/lib.sh"

code=0
"$program" --mesh "$2" --module "$3" --script "$4" --out "$dir/nodes" --json --brief >"$dir/out.json" 2>"$dir/err" ||
    code=$?
cp "$dir/out.json" "$dir/out"
[ "$code" = 0 ] || fail "exit code $code: $(tail -n 20 "$dir"/nodes/demo/*.log)"
perl -MJSON::PP -0777 -e '
    my $rows = decode_json(<>);
    die "not twelve rows\n" if @$rows != 12;
    for my $row (@$rows) {
        my $what = "$row->{what}, from $row->{from} to $row->{to}";
        my @by = $row->{to} eq "C" ? ("c_1", "c_2") : ("elixir_1", "elixir_2");
        die "$what: too few calls\n" if $row->{answered} < 50;
        die "$what: the sum\n" if $row->{answered} != $row->{$by[0]} + $row->{$by[1]};
        die "$what: not by both\n" if $row->{what} =~ /each kind/ && ($row->{$by[0]} == 0 || $row->{$by[1]} == 0);
    }
' "$dir/out.json" || fail "the table"
has_error 'stand-in for Elixir Mesh'
has_error '^Elixir and C called each other'
run 2 "$program" --mesh "$2"
has_error '^usage: '
