# Sourced by checks.sh for standby-kubernetes.sh, which exports kvctl and base_port. The API server keeps running.
# shellcheck disable=SC2034,SC2154 # This file shares its variables with checks.sh.
standby_port=$((base_port + 3))
standby=(--timeout 2m --endpoints "127.0.0.1:$standby_port")

background() { "${@:2}" >"$work/$1.log" 2>&1 </dev/null & pids[$1]=$!; }
watch_into() { background "$1" "$home/bin/kubectl" --cache-dir "$work/cache" get --raw "$(path default "$1")?watch=1"; }
objects() { field '.items[*].metadata.uid' configmaps,secrets,pods,widgets -A; }
is_cached() { k get --raw "$(path default ConfigMap)?resourceVersion=0" | grep "\"name\":\"$1\""; }

# While the old primary stops, it can end a watch because it has no leader. A client then resumes from its last event.
watch_expires() {
  local log=$work/Secret.log version
  within 60 grep -q '"type":"ERROR"' "$log" || return
  if grep -q 'etcdserver: no leader' "$log"; then
    version=$(sed -nE 's/.*"resourceVersion":"([0-9]+)".*/\1/p' "$log" | sort -n | tail -n 1)
    k get --raw "$(path default Secret)?watch=1&timeoutSeconds=60&resourceVersion=$version" >"$log"
  fi
  grep '"code":410' "$log"
}

switchover() {
  local both=(backups "${standby[@]}" --primary "$endpoints") before
  "$kvctl" local up --nodes 1 --base-port $standby_port --directory standby || return
  background backup "$kvctl" backup run backups --every 1s --timeout 2m --endpoints "$endpoints"
  background follower "$kvctl" standby run backups "${standby[@]}"
  watch_into Secret
  "$kvctl" standby verify "${both[@]}" && within 60 grep -q '"name":"c1"' "$work/Secret.log" &&
    k create configmap last && before=$(objects) && "$kvctl" standby switchover "${both[@]}" &&
    refused read-only k create configmap refused && "$kvctl" local down || return
  # Forward the old primary's first client port to the standby, as a load balancer would after a switchover.
  background forwarder socat "TCP-LISTEN:$base_port,bind=127.0.0.1,reuseaddr,fork,backlog=512,nodelay" \
    "TCP:127.0.0.1:$standby_port,nodelay"
  within 120 prints "$before" objects && watch_expires &&
    k create configmap after && within 60 is_cached after || return
  watch_into ConfigMap
  within 60 grep -q '"name":"last"' "$work/ConfigMap.log" && k delete configmap last --wait=false &&
    within 60 grep -q '"type":"DELETED"' "$work/ConfigMap.log"
}

check 'switchover to a standby' switchover
