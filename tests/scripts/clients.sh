#!/usr/bin/env bash
# Lints the SDKs in clients/, installs their packages outside the checkout, and tests them against real nodes. It runs
# the examples of the READMEs and the guides, each SDK's own tests, a client generated from the OpenAPI document, the
# suite in tests/clients, and the shop sample with its workers.
# usage: tests/scripts/clients.sh [OPTION OF pytest...]
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/sdks.sh"
need_sdk_tools clients
build_product
enter_application
install_sdks "$root"
[ -n "$(find . -name '*.whl' -perm -444)" ] || { echo "Other users cannot read the wheel."; exit 1; }
start_clusters
export NODE_EXTRA_CA_CERTS=$PWD/.kvstore/certs/ca.crt

# extract LANGUAGE PAGE: prints the examples of a page as one program, with the ports of these clusters.
extract() {
  sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/p" "$2" | grep -v '^```' |
    sed -E "s|http://127.0.0.1:7101|http://127.0.0.1:$plain_port|; s|https://127.0.0.1:7101|https://127.0.0.1:$base_port|"
}
# run_examples SOURCE COMMAND...: the program must print the lines that its comments announce with "=>".
run_examples() {
  "${@:2}" >printed
  sed -nE 's/.*(\/\/|#) => //p' "$1" | diff --label "$1" - printed
  (cd ../plain && run_kvctl --endpoints "127.0.0.1:$plain_port" del --all)
}
extract typescript "$root/clients/typescript/README.md" >example_readme.ts
extract python "$root/clients/python/README.md" >example_readme.py
for page in "$root"/docs/guide/*.md; do
  program=example_$(basename "$page" .md | tr - _)
  ! grep -qx '```typescript' "$page" || extract typescript "$page" >"$program.ts"
  ! grep -qx '```python' "$page" || extract python "$page" >"$program.py"
done
curl --silent --show-error --fail --noproxy '*' "http://127.0.0.1:$plain_port/v1/openapi.json" >openapi.json
"$node_tools/.bin/openapi-typescript" openapi.json --output openapi.d.ts >/dev/null

cp "$root"/samples/Shop/workers/* "$root/clients/typescript/test/generated.ts" .
"$node_tools/.bin/tsc" --strict --skipLibCheck --target es2022 --module nodenext --types node \
  example_*.ts driver.ts generated.ts shipments.mts
for program in example_*.ts; do run_examples "$program" node "${program%.ts}.js"; done
for program in example_*.py; do run_examples "$program" python3 "$program"; done
node generated.js "https://127.0.0.1:$base_port"

# These checks do not use the two clusters started above, so they can run while the conformance suite waits for TTLs and
# timeouts.
check_each_sdk() {
  local project=$root/clients/python/pyproject.toml
  (cd "$root/clients/typescript" && node_modules/.bin/eslint --max-warnings 0)
  cp -r "$root/clients/typescript/test" typescript-tests
  "$node_tools/.bin/tsc" -p typescript-tests
  "$node_tools/.bin/vitest" run --root typescript-tests
  (cd "$root" && ruff check --quiet --config "$project" clients/python tests/clients samples/Shop)
  mypy --config-file "$project" --no-error-summary site/kvstore ./*.py harness scenarios python_driver
  mypy --config-file "$project" --no-error-summary "$root"/clients/python/{tests,docs,benchmark}
  pytest --quiet -p no:cacheprovider -c "$project" "$root/clients/python/tests"
  [ ! -e "$root/.git" ] || "${pip[@]}" --no-build-isolation --target from-git "git+file://$root#subdirectory=clients/python"
}
check_each_sdk >checks.log 2>&1 &
checks=$!
status=0
run_suite "$@" || status=1
if [ $# -eq 0 ]; then
  is_test_run || build samples/Shop
  SECURE_PORT=$base_port PLAIN_PORT=$plain_port python3 shop_saga.py "$root/samples/Shop/bin/$configuration/net10.0/Shop.dll" ||
    { tail -n 20 shop.log payments.log shipments.log; status=1; }
fi
stop_clusters
wait $checks || { cat checks.log; status=1; }
exit $status
