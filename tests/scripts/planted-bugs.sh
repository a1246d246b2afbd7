#!/usr/bin/env bash
# Requires that the simulators find each planted bug, with a seed that passes without the bug.
# usage: tests/scripts/planted-bugs.sh            the bugs that about one seed in five finds
#        tests/scripts/planted-bugs.sh rare       all other bugs
#        tests/scripts/planted-bugs.sh NAME...    only these bugs
exec "$(dirname "$0")/../../tools/simulate" plants "$@"
