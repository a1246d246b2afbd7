#!/usr/bin/env bash
# Runs the fault runner's workload "sdks": batched calls of the TypeScript and asyncio SDKs under kills, partitions and
# moves. A second run must find a fault that is planted in the Python SDK. With options, it runs only that workload.
# usage: tests/scripts/sdk-faults.sh [OPTION OF tools/jepsen run...]
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
. "$root/tests/scripts/support/sdks.sh"
need_sdk_tools sdk-faults
build_jepsen

directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
mkdir "$directory/app"
cd "$directory/app"
install_sdks
compile_driver_unchecked

# run_workload OPTION...: the subshell is needed because run_jepsen replaces its shell.
run_workload() (run_jepsen run --workload sdks "$@")

if [ $# -gt 0 ]; then
  run_workload "$@"
  exit
fi

seed=1
results=${KVSTORE_JEPSEN_RESULTS:-$root/jepsen/results}/sdks-$EPOCHSECONDS-$$
options=(--nemesis "kill,partition,move" --clients 6 --time 15s --seed "$seed")
run_workload "${options[@]}" --out "$results" || fail "Repeat the run with: tests/scripts/sdk-faults.sh ${options[*]}"
echo "= $(cat "$results/batches.txt")"
rm -r "$results"

# This SDK takes a new idempotency key for each retry, so it applies the writes of a broken batch twice.
cp -r site planted
sed -i 's/failures += 1/&; call.headers["Idempotency-Key"] = uuid.uuid4().hex/' planted/kvstore/_transport.py
! cmp -s {site,planted}/kvstore/_transport.py || fail "The planted fault no longer applies to _transport.py."
PYTHONPATH=$PWD/planted run_workload --nemesis none --nodes 1 --clients 6 --time 1s --seed "$seed" --out planted-run \
  >planted.log || true
diagnose() { cat planted.log; }
same "$(tail -n 1 planted.log)" NotLinearizable "the verdict with a planted fault"
