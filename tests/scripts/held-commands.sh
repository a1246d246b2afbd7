#!/usr/bin/env bash
# Runs commands under a lock in real shells. No process that a command started may outlive the lock, however the lock is
# released or lost, and the terminal must stay usable. Job control gives each job its own process group, as in an
# interactive shell.
# The script first re-executes itself with default signal handling, because the caller may ignore signals (nohup) and a
# shell cannot restore signals that were ignored when it started.
[ -n "${KVSTORE_SIGNALS:-}" ] || KVSTORE_SIGNALS=default exec env --default-signal=HUP,INT,QUIT,TERM,USR1,ABRT bash "$0"
unset KVSTORE_SIGNALS
set -euo pipefail -m
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
build_product
claim_cluster
kvctl() { "$kvctl" "$@"; }
trap 'kvctl local down --wipe --directory "$directory/c" >/dev/null 2>&1 || true; rm -rf "$directory"' EXIT
diagnose() { cat "$directory/out" "$directory/err"; }
kvctl local up --nodes 1 --directory "$directory/c" --base-port "$base_port"
export KVCTL_ENDPOINTS=http://127.0.0.1:$base_port directory

# The job starts three processes: a child, an orphan in its own session, and one that ignores SIGTERM. It records their
# process ids and keeps running.
cat >"$directory/job" <<'JOB'
sleep 1000 & echo $! >>"$directory/pids"
(setsid sh -c 'echo $$ >>"$directory/pids"; exec sleep 1000' &)
sh -c 'trap "" TERM; echo $$ >>"$directory/pids"; while :; do sleep 1; done' &
until [ "$(wc -l <"$directory/pids")" -eq 3 ]; do sleep 0.05; done
echo $$ >>"$directory/pids"
[ -z "${1:-}" ] || exit "$1"
trap 'exit 0' TERM
while :; do sleep 0.05; done
JOB

# start NAME ARGUMENT...: runs the job under a lock in the background, waits for all of its processes to start,
# and sets pid.
start() {
  local name=$1; shift
  : >"$directory/pids"
  "$kvctl" "$@" -- sh "$directory/job" >"$directory/out" 2>"$directory/err" & pid=$!
  until [ "$(wc -l <"$directory/pids")" -eq 4 ]; do kill -0 $pid || fail "$name: ended by itself"; sleep 0.05; done
}
# ended NAME CODE: waits for the job to exit with CODE, and checks that none of its processes remains.
ended() {
  local code=0 process
  wait $pid || code=$?
  same $code "$2" "$1"
  nobody_left "$1"
}
nobody_left() {
  while read -r process; do
    if grep -qs '^State:.[^ZX]' "/proc/$process/status"; then fail "$1: process $process runs on: $(tr '\0' ' ' <"/proc/$process/cmdline")"; fi
  done <"$directory/pids"
}
lease() { kvctl lock describe "$1" -o json | grep -oE '"holder": *"[0-9a-f]+"' | grep -oE '[0-9a-f]+"$' | tr -d '"'; }

for kind in lock elect; do
  words=("$kind" "$kind-job"); [ $kind = lock ] || words+=(me)
  start "$kind, lost" "${words[@]}" --ttl 3s
  kvctl lease revoke "$(lease $kind-job)" 2>/dev/null
  ended "$kind, lost" 9
  grep -q "was lost" "$directory/err" || fail "$kind, lost: it is not said"
  for signal in HUP TERM INT QUIT $([ $kind = lock ] && echo ABRT || echo USR1); do
    start "$kind, SIG$signal" "${words[@]}" --ttl 60s
    kill -"$signal" $pid
    ended "$kind, SIG$signal" 0
    kvctl lock $kind-job --wait 10s -- true || fail "$kind, SIG$signal: the lock is held on"
  done
done

# If kvctl crashes, its watchdog process must stop the command. The lock stays held until its lease expires.
for signal in KILL SEGV; do
  (
    ulimit -c 0
    start "SIG$signal" lock "crash-$signal" --ttl 60s
    # The signal is repeated, because the .NET runtime can survive the first SIGSEGV that another process sends.
    while kill -"$signal" $pid; do sleep 0.1; done
  ) 2>/dev/null
  while read -r process; do
    timeout 50 sh -c 'while grep -qs "^State:.[^Z]" "/proc/$0/status"; do sleep 0.05; done' "$process" || break
  done <"$directory/pids"
  nobody_left "SIG$signal"
done

# The node is unresponsive, so the holder must detect by itself that its lease has expired.
start "no renewal" lock silent-job --ttl 3s --timeout 1s
kvctl local pause 1 --directory "$directory/c"
ended "no renewal" 9
kvctl local resume 1 --directory "$directory/c"

# Background processes are stopped when the command itself exits.
: >"$directory/pids"
code=0; kvctl lock job -- sh "$directory/job" 7 >"$directory/out" 2>"$directory/err" || code=$?
same $code 7 "a command that leaves others behind"
nobody_left "a command that leaves others behind"

# Without a command, a lost lock gives exit code 5.
: >"$directory/out"
"$kvctl" lock job --ttl 3s >"$directory/out" 2>"$directory/err" & pid=$!
until [ -s "$directory/out" ]; do kill -0 $pid || fail "lock without a command ended by itself"; sleep 0.05; done
kvctl lease revoke "$(lease job)" 2>/dev/null
code=0; wait $pid || code=$?
same $code 5 "lock without a command, lost"

# In a terminal: Ctrl-C reaches the command and not kvctl, and the command can read.
if command -v script >/dev/null; then
  # The command must be in the terminal's foreground process group from its start. On a single CPU without wake-up
  # preemption, the command runs before kvctl continues, so the check fails if kvctl hands over the terminal late.
  if printf '%s\n' "glibc 2.35" "$(getconf GNU_LIBC_VERSION)" | sort -CV; then
    processor=$(grep -oP '^Cpus_allowed_list:\s*\K\d+' /proc/self/status)
    script -qec "exec taskset -c $processor chrt --batch 0 '$kvctl' lock job -- cat /proc/self/stat >'$directory/out'" /dev/null </dev/null >"$directory/err"
    read -r _ _ _ _ group _ _ foreground _ <"$directory/out"
    same "$foreground" "$group" "the terminal's foreground when a command begins"
  fi
  code=0; script -qec "exec '$kvctl' lock job -- no-such-program" /dev/null </dev/null >"$directory/out" || code=$?
  same $code 127 "a missing command in a terminal"

  mkfifo "$directory/keys"
  cat >"$directory/typed" <<'JOB'
trap 'echo interrupted >>"$directory/said"' INT
echo ready >"$directory/said"
until read -r word; do :; done
echo "$word" >>"$directory/said"
exit 3
JOB
  script -qec "exec '$kvctl' lock job -- sh '$directory/typed'" /dev/null <"$directory/keys" >"$directory/out" 2>"$directory/err" & pid=$!
  exec 5>"$directory/keys"
  until [ -s "$directory/said" ]; do kill -0 $pid || fail "the terminal's command ended by itself"; sleep 0.05; done
  printf '\003hello\n' >&5
  code=0; wait $pid || code=$?
  exec 5>&-
  same $code 3 "a command in a terminal"
  same "$(paste -sd ' ' "$directory/said")" "ready interrupted hello" "a command in a terminal"

  # The terminal is closed while the job is suspended by Ctrl-Z. kvctl must wake up and terminate the job.
  cat >"$directory/stopped" <<'JOB'
printf '%s\n' $$ $PPID >"$directory/pids"
read -r word
sleep 1000
JOB
  : >"$directory/pids"
  script -qec "bash --norc -i" /dev/null <"$directory/keys" >"$directory/out" 2>"$directory/err" & pid=$!
  exec 5>"$directory/keys"
  printf "'%s' lock job --ttl 90s -- sh '%s'\n" "$kvctl" "$directory/stopped" >&5
  until [ "$(wc -l <"$directory/pids")" -eq 2 ]; do kill -0 $pid || fail "the shell in a terminal ended"; sleep 0.05; done
  printf '\032' >&5
  until grep -q '^State:.T' "/proc/$(tail -n 1 "$directory/pids")/status"; do sleep 0.05; done
  kill -KILL $pid; wait $pid 2>/dev/null || true
  exec 5>&-
  kvctl lock job --wait 45s -- true || fail "the lock of a stopped job whose terminal has gone is held on"
  nobody_left "a stopped job whose terminal has gone"

  # A pager reads the terminal while the command runs. That stops neither of them, and Ctrl-Z stops both with kvctl.
  cat >"$directory/paged" <<'JOB'
printf '%s\n' $$ $PPID >"$directory/pids"
echo started
read -r word <"$directory/gate"
JOB
  cat >"$directory/pager" <<'JOB'
read -r line
read -r key </dev/tty
echo "$line $key" >"$directory/said"
JOB
  mkfifo "$directory/gate"
  eventually() { timeout 50 sh -c "until $2; do sleep 0.05; done" || fail "KVSTORE_PLATFORM=$platform: $1"; }
  for platform in "" portable; do
    : >"$directory/said"
    script -qec "bash --norc -i" /dev/null <"$directory/keys" >"$directory/out" 2>"$directory/err" & pid=$!
    exec 5>"$directory/keys"
    printf "set -o pipefail; KVSTORE_PLATFORM=%s '%s' lock job --ttl 90s -- sh '%s' | { sh '%s'; cat; }\nq\n" \
      "$platform" "$kvctl" "$directory/paged" "$directory/pager" >&5
    eventually "the pager cannot read" "grep -q 'started q' '$directory/said'"
    printf '\032' >&5
    while read -r process; do
      eventually "Ctrl-Z does not stop process $process" "grep -q '^State:.T' /proc/$process/status"
    done <"$directory/pids"
    printf 'fg; echo "exit $?" >"%s"; exit\n' "$directory/said" >&5
    eventually "the command does not resume" "echo go >'$directory/gate'"
    wait $pid
    exec 5>&-
    same "$(cat "$directory/said")" "exit 0" "a resumed pipeline"
  done
else
  echo "skipped the terminal: there is no script command"
fi
