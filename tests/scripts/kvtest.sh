#!/usr/bin/env bash
# Runs the scheduler of tools/test in a checkout whose builds, test projects and scripts are fakes.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
build_kvtest
kvtest=("$(command -v dotnet)" "$kvtest_dll")
directory=$(mktemp -d)
trap '{ jobs -p; cat daemon.pid 2>/dev/null; } | xargs -r kill || true; wait; rm -rf "$directory"' EXIT
cd "$directory"
unset "${!KV_@}" KVSTORE_REQUIRE_INTEROP
PATH=$directory/bin:$PATH
diagnose() { sed 's/^/  /' out err; }

mkdir -p bin tools tests/scripts
cat >tests/parts.txt <<'END'
# A comment and an empty line

setup 9 0 ci Build -
build 0 0 ci Build -
programs 0 30 shared Build -
previous 4 10 ci Build -
planted 0 20 ci Build -
KvStore.Raft.Tests 0 0 quick VirtualTime -
KvStore.Server.Tests 0 0 ci RealTime -
KvStore.Server.Tests:long 0 0 users RealTime -
KvStore.Failing.Tests 0 0 quick RealTime -
KvStore.Crashing.Tests 0 0 quick RealTime -
KvStore.Empty.Tests 0 0 ci RealTime -
faults-upgrade 0 600 ci Alone previous
faults-quick 0 0 quick RealTime -
faults-alone 0 0 faults Alone programs
faults-planted 0 0 faults RealTime programs,planted
END
cat >tools/lib.sh <<'END'
step() { echo "$KV_PART $*" >>events; [ "$KV_PART" != "$BROKEN" ]; }
tune_compilers() { :; }
build_for_tests() { step "$(if [ -f "$1" ]; then grep -oP '/KvStore\.\K\w+(?=[.\w]*csproj)' "$1" | xargs; else echo "$1"; fi) $2"; }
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
  *) echo "$*" >arguments; echo "Passed!  - Failed:     0, Passed:    10, Skipped:     1" ;;
esac
END
printf '#!/bin/sh\necho "$2 $KV_BUSY_MACHINE" >>events\n' >tools/jepsen
chmod +x bin/dotnet tools/jepsen
# fake NAME SCRIPT [COLUMNS]
fake() {
  printf '. %q\n%s\n' "$root/tests/scripts/support/assertions.sh" "$2" >"tests/scripts/${1%:*}.sh"
  echo "$1 ${3:-0 0 ci RealTime -}" >>tests/parts.txt
}
fake planted-bugs 'grep -q "^planted" events' "0 0 ci VirtualTime planted"
mode='echo "= mode $KV_PROGRAMS,$KV_NATIVE,$RunAnalyzers,$*"'
fake mode "$mode"
fake mode:first:second "$mode" "0 0 users RealTime programs"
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

KV_OPEN_FILES=500 run 1 "28 passed, 10 failed" --all
printed "the reason" "the logs" "skipped a check" "total: .* 3 skipped" "= mode solution,,false," "= INT 130" "= PIPE 141" "= 500 files"
printed "KvStore.Failing.Tests| the reason" "wrong-same| the logs"
same "$(grep -v '^quick yes' events | xargs)" "build KvStore.sln true planted previous upgrade"
run 0 "2 passed, 0 failed" --all planted mode

# A long group has native programs, and repeats no part of CI. Only a part that runs alone has an idle machine.
run 0 "11 passed, 0 failed" --long users
printed "= mode ,yes,false,first second"
matches "$(cat arguments)" "KvStore.Server.Tests.dll .* --filter Category=Long --blame-hang-timeout 5m" "the arguments"
run 0 "2 passed, 0 failed" --long faults
same "$(grep -v '^planted' events | xargs)" "build Jepsen Server Cli false programs alone"
grep -qx "planted yes" events || fail "a part beside others was told that the machine is idle"

# Test projects and fault runs build only the projects that they need.
run 1 "13 passed, 3 failed"
same "$(xargs <events)" "build Raft Failing Crashing Jepsen Server Cli false quick yes"
run 0 "10 passed, 0 failed" Server
same "$(xargs <events)" "build Server false"
matches "$(cat arguments)" " --filter Category!=Long " "the arguments"
run 0 "10 passed, 0 failed" Raft --filter Election --analyze
same "$(xargs <events)" "build Raft true"
matches "$(cat arguments)" " --filter Election " "the arguments"

# A part that did not run has failed.
KVSTORE_REQUIRE_INTEROP=1 run 1 "0 passed, 1 failed" skipping
BROKEN=build run 1 "0 passed, 3 failed" Raft mode
BROKEN=previous run 1 "11 passed, 2 failed" Raft faults
printed "failed parts: previous faults-upgrade"

# The limit stops the loop after one second of CPU time, however busy the machine is. Nobody waits for the daemon.
spin() { echo "(ulimit -t $1; while :; do :; done) || true"; }
fake spinning "$(spin 1)" "5 0 ci RealTime -"
fake daemon "({ $(spin 3); echo \$BASHPID >daemon.pid; exec sleep 600; } &); within 120 test -s daemon.pid"
run 0 "2 passed, 0 failed" spinning daemon
printed "spinning  *[12]  *[12]  *5" "daemon  *[3-6]  *[3-6]  *0" "More than 20% over budget:.* daemon.*" "Scaled by 1.00 on average, .*"
! grep "over budget:.* spinning" out || fail "a part within its budget is listed"
printed "The parts used [0-9]* CPU seconds, [0-9]*% of .*" "The cores were idle for [0-9]*% of the run."
# The times are scaled so that the build of the previous release meets its budget.
echo "build_previous_release() { echo Building release; $(spin 1); }" >>tools/lib.sh
run 0 "1 passed, 0 failed" upgrade
printed "previous  *[0-9]*  *4  *4"

refuses() { run 2 "" "${@:2}"; matches "$(cat err)" "$1" "the error"; }
refuses "No row .* matches 'unknown'" Raft unknown
refuses "No test project .* matches 'mode'" mode --filter Election
refuses "Use: tools/test --long faults alone" alone
refuses "Expected one of: packages, users, faults, search" --long all
refuses "Invalid arguments: --full" --full
refuses "Invalid arguments: --long users" --all --long users

# A failure is printed while another part still runs. SIGTERM lets that part clean up, and no further part starts.
fake endless 'trap "touch cleaned" EXIT; echo "$KV_RUN_DIRECTORY" >started; while sleep 0.1; do :; done'
: >events
"${kvtest[@]}" endless wrong-same upgrade >out 2>err & scheduler=$!
within 120 grep -q "the logs" out
within 120 test -s started
kill $scheduler
exits_with 130 wait $scheduler
[ -f cleaned ] || fail "the running part did not clean up"
[ ! -e "$(cat started)" ] || fail "the directory of the run was not deleted"
same "$(xargs <events)" "build KvStore.sln false"

# A part does not wait for a build that it does not need. This build waits for such a part.
sed -i '/ Build /!d' tests/parts.txt
echo 'build_previous_release() { . tests/scripts/slow-build; }' >>tools/lib.sh
printf '. %q\nwithin 120 test -f short\n' "$root/tests/scripts/support/assertions.sh" >tests/scripts/slow-build
fake short 'touch short' "0 1 ci RealTime -"
fake upgrade true "0 1 ci RealTime previous"
run 0 "2 passed, 0 failed" --all

# The two longest parts start first, the simulation runs beside them, and a third part waits for one of them to end.
sed -i '/ Build /!d' tests/parts.txt
fake last 'test -f ended; touch last' "0 1 ci RealTime -"
for n in 1 2; do fake long$n "touch long$n; within 120 test -f long1 -a -f long2 -a -f simulating; touch ended" "0 9 ci RealTime -"; done
fake simulation 'touch simulating; within 120 test -f last' "0 0 ci VirtualTime -"
run 0 "4 passed, 0 failed" --all

fake orphan true "0 0 ci RealTime missing"
refuses "needs the build 'missing'" --all
