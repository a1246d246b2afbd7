#!/usr/bin/env bash
# Lints the SDKs in clients/, installs their packages outside the checkout, and tests them against real nodes. It runs
# the README examples, each SDK's own tests, a client generated from the OpenAPI document, the suite in
# tests/clients, and the shop sample with its workers.
# With --release, it runs only that suite, with the three SDKs of an earlier release.
# usage: tests/scripts/clients.sh [--release VERSION] [OPTION OF pytest...]
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/building.sh"
export PATH=$root/artifacts/clients/bin:$PATH PYTHONDONTWRITEBYTECODE=1 PIP_DISABLE_PIP_VERSION_CHECK=1 RUFF_NO_CACHE=true
export npm_config_update_notifier=false REDOCLY_TELEMETRY=off
modules="anyio, flit_core, httptools, httpx, mypy, opentelemetry.sdk, pip, pydantic, pytest, ruff, sphinx"
if ! command -v npm >/dev/null || ! python3 -c "import $modules" 2>/dev/null; then
  echo "skipped clients: Node.js or the Python tools are missing (tests/clients/install-tools.sh)"
  exit 0
fi
build_product
sdks=$root
if [ "${1:-}" = --release ]; then
  check_out_release "$2"
  sdks=$release_root
  shift 2
  cp -p "$root"/tests/KvStore.SdkPeer/*.cs{,proj} "$sdks/tests/KvStore.SdkPeer"
  [ -d "$sdks/src/KvStore.Client/Indexes" ] || rm "$sdks"/tests/KvStore.SdkPeer/{Index,OpenTransaction}Commands.cs
  [ -e "$sdks/src/KvStore.Client/KvEditExtensions.cs" ] || rm "$sdks/tests/KvStore.SdkPeer/RecordCommands.cs"
  [ -e "$sdks/src/KvStore.Client/IKvScheduledJobHandler.cs" ] || rm "$sdks/tests/KvStore.SdkPeer/JobCommands.cs"
  [ -e "$sdks/src/KvStore.Collections/KvTenantCollection.cs" ] || rm "$sdks/tests/KvStore.SdkPeer/TenantCommands.cs"
  [ -e "$sdks/src/KvStore.Client/Recipes/KvDayMatch.cs" ] || rm "$sdks/tests/KvStore.SdkPeer/CronCommands.cs"
fi
peer=$sdks/tests/KvStore.SdkPeer/bin/$configuration/net10.0/KvStore.SdkPeer.dll
if { [ "$sdks" != "$root" ] || ! is_test_run; } && stale "$peer" "$sdks"/{src,tests/KvStore.SdkPeer}; then
  (root=$sdks build tests/KvStore.SdkPeer)
  touch "$peer"
fi
claim_cluster
unset KVCTL_ENDPOINTS
plain_port=$((base_port + 5))
mkdir "$directory"/{app,plain}
cd "$directory/app"
stop_clusters() { for cluster in app plain; do env -C "$directory/$cluster" "$kvctl" local down --wipe >down.out 2>&1 || cat down.out; done; }
trap 'stop_clusters; rm -rf "$directory"' EXIT
node_tools=$sdks/clients/typescript/node_modules

# The file names of the npm and Python packages contain this version, so installing them by name checks that both have
# the release's version.
version=$(sed -n 's|.*<Version>\(.*\)</Version>.*|\1|p' "$sdks/Directory.Build.props")
if [ "$sdks" = "$root" ] && is_test_run; then
  pack_once "$directory"
  cp -p "$feed"/kvstore?client-*.{tgz,whl} .
else
  "$sdks/clients/pack" .
fi
if [ "$sdks" = "$root" ] && [ -z "$(find . -name '*.whl' -perm -444)" ]; then
  echo "Other users cannot read the wheel."
  exit 1
fi
echo '{ "type": "module" }' >package.json
npm install --offline --no-audit --no-fund --silent "./kvstore-client-$version.tgz"
pip=(python3 -m pip install --quiet --root-user-action ignore --no-index --no-deps)
"${pip[@]}" --target site "kvstore_client-$version-py3-none-any.whl"
ln -s "$node_tools" "$directory/node_modules"
export PYTHONPATH=$PWD/site KVCTL=$kvctl

# Start a secure cluster and a plain-text cluster. The secure cluster has one user with a certificate and one with a
# password. Most examples and scenarios use the plain-text cluster.
run_kvctl() { "$kvctl" --timeout 120s "$@" >>kvctl.log 2>&1 || { cat kvctl.log; exit 1; }; }
# On a busy machine, the nodes can need longer than `local up` waits. Repeating the command continues the wait.
start_cluster() { "$kvctl" local up "$@" >>kvctl.log 2>&1 || run_kvctl local up "$@"; }
export KVSTORE_WalSegmentMebibytes=8
start_cluster --secure --base-port "$base_port"
start_cluster --directory ../plain/.kvstore --base-port $plain_port
head -c 18 /dev/urandom | base64 >.kvstore/certs/app.password
run_kvctl user init kvctl
run_kvctl user add app --role admin --with-password <.kvstore/certs/app.password
export NODE_EXTRA_CA_CERTS=$PWD/.kvstore/certs/ca.crt

cp -r "$root"/clients/typescript/test/{driver,open-transactions,generated}.ts "$root"/tests/clients/* .
tsc=("$node_tools/.bin/tsc" --strict --skipLibCheck --target es2022 --module nodenext --types node)
run_suite() {
  SECURE_PORT=$base_port PLAIN_PORT=$plain_port DOTNET_DRIVER=$peer \
    timeout 30m pytest --quiet -p no:cacheprovider "$@" test_conformance.py | sed -E '$ s/^/= /'
}
if [ "$sdks" != "$root" ]; then
  # Skip type checking, because the driver also calls methods that the earlier release does not have. Skip the planted
  # faults, because they apply only to the current SDK.
  "${tsc[@]}" --noCheck driver.ts
  run_suite -k 'not planted' --tb=no "$@"
  exit
fi

# extract SDK: prints the examples of a README as one program, with the ports of these clusters.
extract() {
  sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/p" "$root/clients/$1/README.md" | grep -v '^```' |
    sed -E "s|http://127.0.0.1:7101|http://127.0.0.1:$plain_port|; s|https://127.0.0.1:7101|https://127.0.0.1:$base_port|"
}
# run_examples SOURCE COMMAND...: the program must print the lines that its comments announce with "=>".
run_examples() {
  "${@:2}" >printed
  sed -nE 's/.*(\/\/|#) => //p' "$1" | diff - printed
  (cd ../plain && run_kvctl --endpoints "127.0.0.1:$plain_port" del --all)
}
extract typescript >readme.ts
extract python >readme.py
curl --silent --show-error --fail --noproxy '*' "http://127.0.0.1:$plain_port/v1/openapi.json" >openapi.json
"$node_tools/.bin/openapi-typescript" openapi.json --output openapi.d.ts >/dev/null

cp "$root"/samples/Shop/workers/* .
"${tsc[@]}" readme.ts driver.ts generated.ts shipments.mts
run_examples readme.ts node readme.js
run_examples readme.py python3 readme.py
node generated.js "https://127.0.0.1:$base_port"

# These checks do not use the two clusters started above, so they can run while the conformance suite waits for TTLs and
# timeouts.
check_each_sdk() {
  local project=$root/clients/python/pyproject.toml
  (cd "$root/clients/typescript" && node_modules/.bin/eslint --max-warnings 0)
  cp -r "$root/clients/typescript/test" typescript-tests
  "$node_tools/.bin/tsc" -p typescript-tests
  "$node_tools/.bin/vitest" run --root typescript-tests
  (cd "$root" && ruff check --quiet --config "$project" clients/python tests/{clients,edits} samples/Shop)
  mypy --config-file "$project" --no-error-summary site/kvstore ./*.py harness scenarios python_driver
  mypy --config-file "$project" --no-error-summary "$root"/clients/python/{tests,docs,benchmark} "$root/tests/edits"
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
