#!/usr/bin/env bash
# Installs the packages of the SDKs in clients/ outside the checkout, and tests them against real nodes.
#   By default    Each scenario of tests/clients runs once per language. The SDKs' own tests follow.
#   With "lint"   It runs only the linters and the type checks, which need no node.
#   With "long"   It runs the other scenarios, the examples of the READMEs and the guides, a client generated from the
#                 OpenAPI document, and the shop sample with its workers.
# With options, it runs only the selected scenarios.
# usage: tests/scripts/clients.sh [lint|long] [OPTION OF pytest...]
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
. "$root/tests/scripts/support/sdks.sh"
need_sdk_tools clients
export SUITE_FORM=short SECURE_NODES=1
case ${1:-} in
  lint) SUITE_FORM=lint; shift ;;
  long) SUITE_FORM=long SECURE_NODES=3; shift ;;
esac
[ $SUITE_FORM = lint ] || build_product
enter_application
install_sdks

if [ $# -gt 0 ]; then
  compile_driver_unchecked
  start_clusters
  run_suite "$@"
  exit
fi

for language in python typescript; do
  for page in "$root/clients/$language/README.md" "$root"/docs/guide/*.md; do extract_examples $language "$page"; done
done
cp "$root"/samples/Shop/workers/* .
cp -r "$root/clients/typescript/test" typescript-tests

project=$root/clients/python/pyproject.toml
test_python() { pytest --quiet -p no:cacheprovider -c "$project" "$@"; }
test_typescript() { "$node_tools/.bin/vitest" run --root typescript-tests "$@"; }

run_lint_form() {
  [ -n "$(find . -name '*.whl' -perm -444)" ] || { echo "Other users cannot read the wheel."; exit 1; }
  (cd "$root/clients/typescript" && node_modules/.bin/eslint --max-warnings 0)
  "$node_tools/.bin/tsc" -p typescript-tests
  compile_typescript example_*.ts driver.ts shipments.mts

  (cd "$root" && ruff check --quiet --config "$project" clients/python tests/clients tests/scripts/older-*/ samples/Shop)
  check_python_types site/kvstore ./*.py harness scenarios python_driver "$root"/tests/scripts/older-*/*.py
  check_python_types "$root"/clients/python/{tests,docs,benchmark}
}

run_short_form() {
  compile_driver_unchecked
  start_clusters
  run_suite
  stop_clusters
  unset NODE_EXTRA_CA_CERTS

  # These tests have their own nodes. Beside the scenarios, they would starve the clusters of a small machine.
  quietly test_typescript --exclude '{readme,testing}.test.ts'
  quietly test_python "$root/clients/python/tests" -m 'not long'
}

run_long_form() {
  [ ! -e "$root/.git" ] || "${pip[@]}" --no-build-isolation --target from-git "git+file://$root#subdirectory=clients/python"
  # These tests start nodes of their own, need a fast machine, or generate more cases at the full size.
  quietly test_python "$root/clients/python/tests" -m long
  KV_TEST_SIZE=full quietly test_typescript {readme,testing,batching,http}.test.ts

  start_clusters
  curl --silent --show-error --fail --noproxy '*' "http://127.0.0.1:$plain_port/v1/openapi.json" >openapi.json
  "$node_tools/.bin/openapi-typescript" openapi.json --output openapi.d.ts >/dev/null
  cp typescript-tests/generated.ts .
  compile_typescript example_*.ts driver.ts generated.ts shipments.mts
  run_examples
  node generated.js "https://127.0.0.1:$base_port"

  run_suite
  is_test_run || build samples/Shop
  SECURE_PORT=$base_port PLAIN_PORT=$plain_port python3 shop_saga.py "$root/samples/Shop/bin/$configuration/net10.0/Shop.dll" ||
    { tail -n 20 shop.log payments.log shipments.log; exit 1; }
}

run_${SUITE_FORM}_form
