#!/usr/bin/env bash
# Checks that the examples of the previous release still work. It takes that release's manual from Git, and selects the
# examples that today's manual no longer contains, because other scripts check the unchanged ones.
#   By default    It compiles the examples in C#, Python and TypeScript. Each command and option of the release's kvctl,
#                 and each statement of its OpenAPI description, must still exist. No node starts.
#   With "run"    It runs the shell commands, the examples of kvctl's help, and those in Python and TypeScript.
# older-examples/intended.toml lists the deliberate incompatibilities.
# usage: tests/scripts/older-examples.sh [run]
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
. "$root/tests/scripts/support/sdks.sh"
need_sdk_tools older-examples
has_commit "$previous_release" || { echo "skipped older-examples: this clone lacks release $previous_release"; exit 0; }
check_out_release "$previous_release"
enter_application

scripts=$root/tests/scripts manual=$directory/manual subject="an example of release $previous_release"
python3 "$scripts/older-examples/changes.py" "$root" "$release_root" "$manual" >changes
sed 's/^/= changed: /' changes
changed() { sed -n "s|^$1 ||p" changes; }

for language in python typescript; do
  for page in $(changed $language); do extract_examples $language "$manual/$page"; done
done
has_sdk_examples=$(changed python; changed typescript)
[ -z "$has_sdk_examples" ] || install_sdks

if [ "${1:-}" != run ]; then
  if [ -n "$(changed csharp)" ]; then
    build_solution
    quietly "$scripts/manual/build-snippets.sh" "$directory/snippets" "$manual" {claim}>&-
  fi
  [ -z "$(changed python)" ] || quietly check_python_types example_*.py
  [ -z "$(changed typescript)" ] || quietly compile_typescript example_*.ts
  exit
fi

build_product
if [ -n "$has_sdk_examples" ]; then
  [ -z "$(changed typescript)" ] || quietly compile_typescript example_*.ts
  start_clusters
  run_examples
  stop_clusters
fi

# An example of the help can depend on the earlier ones, so all of them run.
[ -z "$(changed help)" ] || quietly bash "$scripts/examples.sh" "$manual/$(changed help)"

unset KVSTORE_WalSegmentMebibytes PYTHONPATH
while read -ra pages <&3; do
  mapfile -t paths < <(cd "$manual" && realpath --relative-to "$root" "${pages[@]}")
  quietly bash "$scripts/manual.sh" "${paths[@]}"
done 3< <(changed sh)
