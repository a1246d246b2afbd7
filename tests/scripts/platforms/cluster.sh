#!/usr/bin/env bash
# Starts three encrypted nodes, fills them, kills them, and backs them up. Linux then opens their data and the backup.
# Before that, kvctl check tests a temporary cluster.
# It must run in a network namespace of its own.
# usage: cluster.sh portable|wine KVCTL
set -euo pipefail
. "$(dirname "$0")/../../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
. "$root/tests/scripts/support/checks.sh"
platform=$1 program=$2 subject=$1
# A group's index takes its first huge page at about 32,000 keys.
keys=40000
ip link set lo up
home=$(mktemp -d)
mkdir "$home/Zoë's files"
cd "$home/Zoë's files"
export LC_ALL=C.UTF-8 KVSTORE_CheckpointLogMebibytes=1
unset KVSTORE_SERVER KVCTL_COMMAND

diagnose() { tail -n 15 out err .kvstore/node-*/log; }
run() { exits_with 0 "${tested[@]}" --timeout 60s "$@"; }
# On a busy machine, the nodes can need longer than `local up` waits. Repeating the command continues the wait.
up() { "${tested[@]}" local up "$@" >out 2>err || { grep -q "is not ready after" err || fail "no cluster"; run local up; }; }
has_keys() { run export key/ "$@"; cmp out lines || fail "the keys differ"; }
clean_up() {
  jobs -p | xargs -r kill 2>/dev/null || true
  "$kvctl" local down >/dev/null 2>&1 || true
  [ "$platform" != wine ] || { wineserver -k || true; wineserver -w; }
  wait
  rm -rf "$home"
}

if [ "$platform" = wine ]; then
  # Wine's debugger would turn a crash into exit code 0.
  export WINEPREFIX=$home/wine WINEDEBUG=-all WINEDLLOVERRIDES=winedbg.exe=d
  # This cluster has no TLS, because Wine 8 cannot create ECDSA keys.
  tested=(wine "$program") backups='my backups\first' options=()
  holder=(cmd /c 'echo %KVCTL_LOCK%& exit 9')
  trap clean_up EXIT
  mkdir "$WINEPREFIX"
  wineserver --persistent
  # Without these overrides, Wine would try to download Mono and Gecko.
  WINEDLLOVERRIDES=mscoree,mshtml='' winecfg -v win10 >"$home/wine.log" 2>&1
else
  tested=(env KVSTORE_PLATFORM=portable TMPDIR="$home" "$program") backups='my backups/first' options=(--secure)
  holder=(sh -c 'echo $KVCTL_LOCK; exit 9')
  trap clean_up EXIT
fi

check_passes
[ "$platform" != wine ] || grep -q '^Left out: pause' out || fail "the check does not name the fault that it left out"
check_finds_stale_reads
[ -z "$(find "${WINEPREFIX:-$home}" -name 'kvstore-check-*')" ] || fail "the check has left its directory behind"

head -c 32 /dev/urandom | base64 >master.key
up --encryption-key-file master.key "${options[@]}"
grep -q "portable platform layer" .kvstore/node-1/log || fail "the node runs the code for Linux"
grep -q '"ConsoleWrites": true' .kvstore/node-1.json || fail "the console cannot write"
megabytes=$(du -s --apparent-size --block-size=MB .kvstore | tr -dc 0-9)
# The limit is 100 MB on Linux, where an idle node also reserves a second segment of its log.
[ "$megabytes" -le 50 ] || fail "an empty cluster takes $megabytes MB"

seq -w "$keys" | sed 's|.*|{"key":"key/&","value":"value &"}|' >lines
run import <lines
for node in 1 2 3; do
  run local kill "$node"
  run put "without/$node" "grüß $node"
  up
done
run shell <<<$'get without/1\r\nkeyspace create copy\r'
grep -qx "grüß 1" out || fail "the shell did not print the value"
run backup create "$backups" --key-file master.key
run restore "$backups" --prefix key/ --into copy --key-file master.key
exits_with 9 "${tested[@]}" --timeout 60s lock job -- "${holder[@]}"
grep -q ^job out || fail "the command did not get the name of its lock"

# Ctrl-C stops the command that holds a lock. That command is a watch, so the pipe closes only when it has exited.
mkfifo events
env --default-signal=INT "${tested[@]}" lock job -- "$program" watch without/1 --from-revision 1 >events 2>err &
{ read -r _ && kill -INT $! && timeout 120 cat; } <events || fail "Ctrl-C did not stop the command"
wait $! || true
run local down
grep -q "] Stopping" .kvstore/node-1/log || fail "node 1 was not stopped gracefully"

# Wine shows the root directory as the drive Z.
sed -i 's|"Z:|"|; s|\\\\|/|g' .kvstore/*.json
tested=(env KVSTORE_SERVER="$server" "$kvctl")
up
has_keys
has_keys --keyspace copy
run keyspace create linux
run restore "my backups/first" --prefix key/ --into linux --key-file master.key
has_keys --keyspace linux
! grep -E ' (fail|crit): ' .kvstore/node-*/log || fail "a node has logged an error"
echo "= $platform: $keys keys; the empty cluster took $megabytes MB"
