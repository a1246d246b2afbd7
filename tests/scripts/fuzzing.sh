#!/usr/bin/env bash
# Runs the fuzz targets briefly, without coverage guidance, so that every run tries the same inputs.
# usage: tests/scripts/fuzzing.sh [guided [TARGET] [OPTION...]]    tools/soak fuzz runs the guided form
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
programs=$root/tests/KvStore.Fuzzing/bin/$configuration/net10.0
# tools/test has built the fuzzer with the solution.
[ -n "${KV_RUN_DIRECTORY:-}" ] || build tests/KvStore.Fuzzing
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
cp -R "$programs/." "$copy"
dotnet "$programs/KvStore.Fuzzing.dll" --instrument "$copy"
findings=(--findings "$root/artifacts/fuzzing")

if [ "${1:-}" = guided ]; then
  dotnet "$copy/KvStore.Fuzzing.dll" "${@:2}" "${findings[@]}"
else
  dotnet "$programs/KvStore.Fuzzing.dll" --inputs 3000 "${findings[@]}"
  # The instrumented copy runs only the seeds, which must reach instrumented code in every target.
  report=$(dotnet "$copy/KvStore.Fuzzing.dll" --inputs 0 "${findings[@]}") || { echo "$report"; exit 1; }
  if grep ' 0 edges' <<<"$report"; then exit 1; fi
fi
