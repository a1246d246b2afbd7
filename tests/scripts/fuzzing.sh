#!/usr/bin/env bash
# Runs the fuzz targets. CI tries the same few inputs in every run, without coverage guidance. "search" runs a short
# guided search from a new seed, and tools/soak fuzz runs "guided".
# usage: tests/scripts/fuzzing.sh [search | guided [TARGET] [OPTION...]]
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
programs=$root/tests/KvStore.Fuzzing/bin/$configuration/net10.0
# tools/test has built the fuzzer with the solution.
[ -n "${KV_RUN_DIRECTORY:-}" ] || build tests/KvStore.Fuzzing
findings=(--findings "$root/artifacts/fuzzing")
[ $# -gt 0 ] || exec dotnet "$programs/KvStore.Fuzzing.dll" --inputs 3000 "${findings[@]}"

copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
cp -R "$programs/." "$copy"
dotnet "$programs/KvStore.Fuzzing.dll" --instrument "$copy"

case $1 in
  guided) dotnet "$copy/KvStore.Fuzzing.dll" "${@:2}" "${findings[@]}" ;;
  search)
    seed=$(search_seed)
    echo "To repeat this search, set KV_SEED=$seed."
    dotnet "$copy/KvStore.Fuzzing.dll" --seed "$seed" --inputs 5000 "${findings[@]}" | tee "$copy/report"
    if grep -F '(0 by the seeds)' "$copy/report"; then
      echo "The seeds of these targets reach no instrumented code. Add their assemblies to CoverageMap."
      exit 1
    fi
    ;;
  *) echo "usage: $0 [search | guided [TARGET] [OPTION...]]" >&2; exit 64 ;;
esac
