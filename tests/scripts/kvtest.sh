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

setup 9 0 always Build
KvStore.Raft.Tests 0 0 quick VirtualTimeProject
KvStore.Server.Tests 0 0 quick WaitingProject Http Tls
KvStore.Failing.Tests 0 0 quick RealTimeProject
KvStore.Crashing.Tests 0 0 quick RealTimeProject
KvStore.Empty.Tests 0 0 always RealTimeProject
faults-upgrade 0 600 always LoneFaultRun
faults-alone 0 0 always LoneFaultRun
faults-quick 0 0 quick FaultRun
faults-planted 0 0 always LateFaultRun
END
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
  *) [ -z "$6" ] || echo "$6 $7" >>events; echo "Passed!  - Failed:     0, Passed:    10, Skipped:     1" ;;
esac
END
printf '#!/bin/sh\necho "$2 $KV_BUSY_MACHINE" >>events\n' >tools/jepsen
chmod +x bin/dotnet tools/jepsen
# fake NAME SCRIPT [COLUMNS]
fake() {
  printf '. %q\n%s\n' "$root/tests/scripts/support/assertions.sh" "$2" >"tests/scripts/$1.sh"
  echo "$1 ${3:-0 0 always RealTimeScript}" >>tests/parts.txt
}
fake planted-bugs true "0 0 always VirtualTimeScript"
fake releases true
fake three-nodes 'echo "= mode $KV_PROGRAMS,$KV_NATIVE,$KV_TEST_SIZE,$RunAnalyzers"' "0 0 quick RealTimeScript"
fake short true "0 0 turns RealTimeScript"
# This part would fit into the 42 minutes, but the lone fault runs must follow it.
fake long true "0 2000 turns RealTimeScript"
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

remaining() { sed -n 's/^These parts take turns, and did not run for lack of time: //p' out; }

KV_OPEN_FILES=500 run 1 "32 passed, 10 failed" --all
printed "the reason" "the logs" "skipped a check" "total: .* 3 skipped" "= mode ,yes,,false" "= INT 130" "= PIPE 141" "= 500 files"
printed "KvStore.Failing.Tests| the reason" "wrong-same| the logs" "short: passed .*"
same "$(remaining)" long
order() { grep -vE '^(quick|programs)' events | xargs; }
same "$(order)" "build KvStore.sln true previous-release planted-programs planted yes upgrade yes alone"
KV_TEST_MINUTES=0 run 1 "33 passed, 10 failed" --full
same "$(remaining)" ""
KV_TEST_SIZE=full run 1 "33 passed, 10 failed" --all
KV_TEST_MINUTES=0 run 0 "3 passed, 0 failed" --all planted long
run 1 "24 passed, 3 failed"
printed "= mode solution,,,false"
same "$(grep -v -e --filter events | xargs)" "build tests/Tests.slnf false programs quick yes"
same "$(grep -e --filter events)" "--filter FullyQualifiedName~KvStore.Server.Tests.Http.|FullyQualifiedName~KvStore.Server.Tests.Tls."
run 0 "21 passed, 0 failed" --full three Raft Server
printed "= mode ,yes,full,false"
run 0 "10 passed, 0 failed" Server
same "$(xargs <events)" "build KvStore.sln false"
KVSTORE_REQUIRE_INTEROP=1 run 1 "0 passed, 1 failed" skipping
BROKEN=build run 1 "0 passed, 1 failed" --all
BROKEN=programs run 1 "10 passed, 1 failed" Raft faults
# The limit stops the loop after one second of CPU time, however busy the machine is. Nobody waits for the daemon.
spin='(ulimit -t 1; while :; do :; done) || true'
fake spinning "$spin" "5 0 always RealTimeScript"
fake daemon "({ $spin; echo \$BASHPID >daemon.pid; exec sleep 600; } &); within 120 test -s daemon.pid"
run 0 "2 passed, 0 failed" spinning daemon
printed "spinning  *[12]  *5" "daemon  *[1-4]  *0  over budget" "The parts used [0-9]* CPU seconds, [0-9]*% of .*"
run 2 "" unknown
run 2 "" Raft --all
KV_TEST_MINUTES=soon run 2 "" --all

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

# The order of the turns depends only on the seed, and the time before the scheduler's start counts.
: >tests/parts.txt
fake mandatory true
for name in a b c d e f; do fake $name true "0 600 turns FaultRun"; done
orders=$(for seed in 1 1 2; do KV_TURN_SEED=$seed KV_TEST_MINUTES=0 run 0 "1 passed, 0 failed" --all; remaining; done)
same "$(uniq -c <<<"$orders" | awk '{ print $1, NF - 1 }' | xargs)" "2 6 1 6" "$orders"
run 0 "7 passed, 0 failed" --all
KV_RUN_START=$((EPOCHSECONDS - 35 * 60)),0 run 0 "1 passed, 0 failed" --all

# The heavy part fits only after the first part has shown that this host needs far less CPU time than the budgets say.
: >tests/parts.txt
fake heavy 'test -f simulated' "100000000 0 turns RealTimeScript"
fake simulation 'touch simulated' "0 0 always VirtualTimeScript"
run 0 "1 passed, 0 failed" --all
same "$(remaining)" heavy
rm simulated
sed -i 's/^simulation 0/simulation 1000000000/' tests/parts.txt
run 0 "2 passed, 0 failed" --all
