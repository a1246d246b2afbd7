#!/usr/bin/env bash
# Runs the suite in tests/clients with concurrent calls, which the TypeScript and asyncio SDKs batch: through nginx, and
# with batching off.
# usage: tests/scripts/batching.sh [OPTION OF pytest...]
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
. "$root/tests/scripts/support/nginx.sh"
. "$root/tests/scripts/support/sdks.sh"
need_sdk_tools batching
PATH=$root/artifacts/http/bin:$PATH
command -v nginx >/dev/null || { echo "skipped batching: nginx is missing (tests/scripts/http/install-tools.sh)"; exit 0; }
build_product

enter_application
install_sdks
compile_driver_unchecked

nginx_port=$((base_port + 3))
export NGINX_ENDPOINT=http://127.0.0.1:$nginx_port
write_nginx_config "$nginx_port" "$plain_port" $((plain_port + 1)) $((plain_port + 2)) <<'CONFIG'
  log_format calls '$http_user_agent $status $uri';
  access_log calls.log calls;
CONFIG
# Each client keeps its own connections, and the scenarios run concurrently.
sed -i 's/events {}/events { worker_connections 4096; }/' nginx.conf
nginx -p "$PWD" -c nginx.conf -e nginx.log &
nginx=$!
trap 'kill $nginx; stop_clusters; rm -rf "$directory"' EXIT

status=0
for setup in nginx off; do
  # Some scenarios change the cluster, so each setup gets new ones.
  start_clusters
  (
    export BATCHING_SETUP=$setup
    [ "$setup" != off ] || export KVSTORE_BATCHING=off
    run_suite "$@" test_companions.py | sed "s/^= /= $setup: /"
  ) || status=1
  stop_clusters
done

# A selection of scenarios may form few batches.
[ $# -gt 0 ] || for sdk in typescript python; do
  batches=$(grep -cE "^kvstore-$sdk/.* 200 .*/batch$" calls.log || true)
  echo "= nginx has forwarded $batches batches of the $sdk SDK"
  [ "$batches" -ge 50 ] || fail "Expected at least 50 batches."
done
exit $status
