#!/usr/bin/env bash
# Runs the script "open" of earlier releases, which opens that release's data and compares all of it (tests/releases).
# usage: tests/scripts/releases.sh [VERSION...]    default: all releases
set -euo pipefail
# The scripts "open" start the programs in artifacts/.
unset KV_PROGRAMS
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
. "$root/tests/scripts/support/building.sh"
command -v xz >/dev/null || { echo "skipped the data of earlier releases: xz is not installed"; exit 0; }
build_product
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT

# Builds the classes Stored against the solution's libraries. The parts of one test run share the build.
build_readers() (
  local built=${KV_RUN_DIRECTORY:-$directory}/stored-readers
  exec 9>"$built.lock"
  flock 9
  [ ! -f "$built" ] || exit 0

  build_solution 9>&-
  quietly locking_checkout dotnet build "$root/tests/releases/sdk" -c "$configuration" -v q -nologo \
    -p:BuildProjectReferences=false 9>&-
  touch "$built"
)

# The script prints only the last line of its kvctl.log, and then deletes its temporary directory. To keep the log, the
# mktemp override makes kvctl.log a link to a file outside that directory.
open_data() (
  # The stored data contains fixed port numbers, so only one test run at a time can open it.
  exec 9>"${TMPDIR:-/tmp}/kvstore-ports-of-$1"
  flock 9

  export kept_errors=$directory/$1.errors
  # shellcheck disable=SC2317 # The script calls it.
  mktemp() { local made; made=$(command mktemp "$@") && ln -s "$kept_errors" "$made/kvctl.log" && echo "$made"; }
  export -f mktemp
  bash "$root/tests/releases/$1/open" "$root" 9>&-
)

diagnose() { [ ! -f "$directory/$subject.errors" ] || { echo "The errors of kvctl, including the expected ones:"; cat "$directory/$subject.errors"; }; }

releases=${*:-$(cut -d' ' -f1 "$root/tests/releases/commits")}
for subject in $releases; do
  [ ! -f "$root/tests/releases/$subject/Stored.cs" ] || build_readers
  quietly open_data "$subject"
  echo "= $subject: $(tail -n 1 "$directory/log")"
done
