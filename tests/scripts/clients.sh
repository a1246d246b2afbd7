#!/usr/bin/env bash
# Lints the SDKs in clients/, installs their packages outside the checkout, and runs these against real nodes: the examples of
# their READMEs, a client that is generated from the OpenAPI document, and the scenarios in tests/clients.
# usage: tests/scripts/clients.sh [OPTION OF pytest...]
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
export PATH=$root/artifacts/clients/bin:$PATH PYTHONDONTWRITEBYTECODE=1 PIP_DISABLE_PIP_VERSION_CHECK=1 RUFF_NO_CACHE=true
export npm_config_update_notifier=false REDOCLY_TELEMETRY=off
if ! command -v npm >/dev/null || ! python3 -c 'import flit_core, httpx, mypy, pip, pytest, ruff' 2>/dev/null; then
  echo "skipped clients: Node.js or the Python tools are missing (tests/clients/install-tools.sh)"
  exit 0
fi
build_product
peer=$root/tests/KvStore.SdkPeer/bin/$configuration/net10.0/KvStore.SdkPeer.dll
[ -f "$peer" ] || build tests/KvStore.SdkPeer
claim_cluster
unset KVCTL_ENDPOINTS
plain_port=$((base_port + 5))
mkdir "$directory"/{app,plain}
cd "$directory/app"
trap 'for cluster in app plain; do env -C "$directory/$cluster" "$kvctl" local down --wipe >down 2>&1 || cat down; done; rm -rf "$directory"' EXIT
node_tools=$root/clients/typescript/node_modules

# The file names show that both packages have the version of the release.
version=$(sed -n 's|.*<Version>\(.*\)</Version>.*|\1|p' "$root/Directory.Build.props")
"$root/clients/pack" .
echo '{ "type": "module" }' >package.json
npm install --offline --no-audit --no-fund --silent "./kvstore-client-$version.tgz"
python3 -m pip install --quiet --root-user-action ignore --no-index --no-deps --target site "kvstore_client-$version-py3-none-any.whl"
ln -s "$node_tools" "$directory/node_modules"
export PYTHONPATH=$PWD/site

# The secure cluster has a user with a certificate and one with a password. The READMEs' first examples use the plain one.
run_kvctl() { "$kvctl" --timeout 120s "$@" >>kvctl.log 2>&1 || { cat kvctl.log; exit 1; }; }
run_kvctl local up --secure --base-port "$base_port"
run_kvctl local up --directory ../plain/.kvstore --nodes 1 --base-port $plain_port
head -c 18 /dev/urandom | base64 >.kvstore/certs/app.password
run_kvctl user init kvctl
run_kvctl user add app --role admin --with-password <.kvstore/certs/app.password
export NODE_EXTRA_CA_CERTS=$PWD/.kvstore/certs/ca.crt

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
cp "$root"/clients/typescript/test/*.ts "$root"/tests/clients/*.{py,json} .
curl --silent --show-error --fail --noproxy '*' "http://127.0.0.1:$plain_port/v1/openapi.json" >openapi.json
"$node_tools/.bin/openapi-typescript" openapi.json --output openapi.d.ts >/dev/null

python_project=$root/clients/python/pyproject.toml
(cd "$root/clients/typescript" && node_modules/.bin/eslint --max-warnings 0)
"$node_tools/.bin/tsc" --strict --skipLibCheck --target es2022 --module nodenext --types node readme.ts driver.ts generated.ts
(cd "$root" && ruff check --quiet --config "$python_project" clients/python tests/clients)
mypy --config-file "$python_project" --no-error-summary site/kvstore ./*.py

run_examples readme.ts node readme.js
run_examples readme.py python3 readme.py
node generated.js "https://127.0.0.1:$base_port"
BASE_PORT=$base_port KVCTL=$kvctl DOTNET_PEER=$peer timeout 30m pytest --quiet -p no:cacheprovider "$@" test_scenarios.py | sed -E '$ s/^/= /'
