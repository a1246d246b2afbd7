#!/usr/bin/env bash
# Runs the scheduler of tools/test in a checkout whose builds, test projects and scripts are fakes.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
build_kvtest
kvtest=("$(command -v dotnet)" "$kvtest_dll")
directory=$(mktemp -d)
trap 'jobs -p | xargs -r kill || true; wait; rm -rf "$directory"' EXIT
cd "$directory"
unset "${!KV_@}" KVSTORE_REQUIRE_INTEROP
PATH=$directory/bin:$PATH
diagnose() { sed 's/^/  /' out err; }

mkdir -p bin tools jepsen tests/scripts tests/KvStore.{Raft,Server,Failing,Crashing,Empty}.Tests
printf '%s pass run\n' '#' upgrade alone quick quick +quick planted >jepsen/suite.txt
cat >tools/lib.sh <<'END'
step() { echo "$KV_PART $*" >>events; [ "$KV_PART" != "$BROKEN" ]; }
build_for_tests() { step "$@"; }
build_product() { step; }
build_previous_release() { step; }
build_planted_programs() { step; }
END
cat >bin/dotnet <<'END'
#!/bin/sh
case $2 in
  *Failing*) echo "  Failed A_test"; echo "the reason"; seq 20; echo "Failed: 2, Passed: 1, Skipped: 0"; exit 1 ;;
  *Crashing*) echo "Failed: 0, Passed: 1, Skipped: 0"; kill -9 $$ ;;
  *Empty*) ;;
  *) echo "Passed!  - Failed:     0, Passed:    10, Skipped:     1" ;;
esac
END
printf '#!/bin/sh\necho "$2 $KV_BUSY_MACHINE" >>events\n' >tools/jepsen
chmod +x bin/dotnet tools/jepsen
fake() { printf '. %q\n%s\n' "$root/tests/scripts/support/assertions.sh" "$2" >"tests/scripts/$1.sh"; }
fake planted-bugs true
fake releases true
fake three-nodes 'echo "= mode $KV_PROGRAMS,$KV_NATIVE,$KV_TEST_SIZE,$RunAnalyzers"'
fake skipping 'echo "skipped a check"'
fake crashing 'kill -9 $$'
fake signals 'for signal in INT PIPE; do sh -c "kill -$signal \$\$"; echo "= $signal $?"; done; echo "= $(ulimit -Sn) files"'
# Each of the shared assertions must end its script.
fake wrong-same 'diagnose() { echo "the logs"; }; same 1 2; true'
fake wrong-match 'matches a ^b text; true'
fake wrong-code 'cd bin; exits_with 1 true; true'
fake wrong-command 'directory=bin; quietly false; true'
fake wrong-wait 'within 0 false; true'

# run CODE LAST_LINE ARGUMENT...
run() { : >events; exits_with "$1" "${kvtest[@]}" "${@:3}"; same "$(tail -n 1 out)" "$2" "the last line"; }
printed() { local line; for line in "$@"; do grep -qx "$line" out || fail "this line is missing: $line"; done; }

KV_OPEN_FILES=500 run 1 "29 passed, 10 failed" --all
printed "the reason" "the logs" "skipped a check" "total: .* 3 skipped" "= mode ,yes,,false" "= INT 130" "= PIPE 141" "= 500 files"
printed "KvStore.Failing.Tests| the reason" "wrong-same| the logs"
printed "These long parts run only with --full or by name: planted-bugs faults-planted"
order() { grep -vE '^(quick|programs)' events | xargs; }
same "$(order)" "build KvStore.sln true previous-release upgrade yes alone"
run 1 "31 passed, 10 failed" --full
same "$(order)" "build KvStore.sln true previous-release planted-programs planted yes upgrade yes alone"
KV_TEST_SIZE=full run 1 "31 passed, 10 failed" --all
run 0 "2 passed, 0 failed" --all planted
run 1 "24 passed, 4 failed"
printed "= mode solution,,,false"
same "$(xargs <events)" "build tests/Tests.slnf false programs quick yes"
run 0 "11 passed, 0 failed" --full three Raft
printed "= mode ,yes,full,false"
KVSTORE_REQUIRE_INTEROP=1 run 1 "0 passed, 1 failed" skipping
BROKEN=build run 1 "0 passed, 1 failed" --all
BROKEN=programs run 1 "10 passed, 1 failed" Raft faults
# The limit stops the loop after one second of CPU time, however busy the machine is.
fake spinning '(ulimit -t 1; while :; do :; done) || true'
run 0 "1 passed, 0 failed" spinning
printed "CPU seconds: .* spinning 1\b.*"
run 2 "" unknown
run 2 "" Raft --all

# A failure is printed while another part still runs. SIGTERM lets that part clean up, and no further part starts.
fake endless 'trap "touch cleaned" EXIT; echo "$KV_RUN_DIRECTORY" >started; while sleep 0.1; do :; done'
: >events
"${kvtest[@]}" endless wrong-same alone >out 2>err & scheduler=$!
within 120 grep -q "the logs" out
within 120 test -s started
kill $scheduler
exits_with 130 wait $scheduler
[ -f cleaned ] || fail "the running part did not clean up"
[ ! -e "$(cat started)" ] || fail "the directory of the run was not deleted"
same "$(xargs <events)" "build KvStore.sln false programs"
