#!/usr/bin/env bash
# Runs the commands and C# snippets of the manual. The `sh` blocks run in one shell, as if a reader had pasted them.
# The eleven pages for newcomers run in their order. A comment after a command can state its result:
#   # => TEXT       The command prints TEXT. Lines are joined by ", ", and tabs are shown as spaces.
#   exit code N     The command exits with N.
#   until Ctrl-C    The command prints something, and exits with 0 when it is interrupted.
# For long runs, and for commands in the text of a page, the script only checks that their options exist.
# usage: tests/scripts/manual.sh            the README and all C# snippets
#        tests/scripts/manual.sh --rest     the commands of all other pages
#        tests/scripts/manual.sh PAGE...    the commands of these pages
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
. "$root/tests/scripts/support/building.sh"
if [ -z "${KVSTORE_ALONE:-}" ]; then
  if sed -n '/^```sh$/,/^```$/p' "$root/README.md" "$root/tools/archive.md" | grep '#'; then
    echo "A README has a comment among its commands. An interactive zsh would pass it on as arguments."
    exit 1
  fi
  "${unshare[@]}" --net true 2>/dev/null || { echo "skipped manual: no network namespace can be made here"; exit 0; }
  build_product
  build_solution
  # Mark the tools as up to date, so that they do not try to rebuild themselves inside the network namespace, where
  # packages cannot be restored.
  touch -c "$jepsen_dll" "$simulation_dll" "$metamorphic_dll"
  snippets=$(mktemp -d)
  trap 'rm -rf "$snippets"' EXIT
  [[ ${1:-} == *.md ]] || "$root/tests/scripts/manual/build-snippets.sh" "$snippets"
  # A developer may have a cluster running on the manual's ports, so the script uses its own network namespace.
  KVSTORE_ALONE=$snippets/bin/$configuration/net10.0/snippets "${unshare[@]}" --net bash "$0" "$@"
  exit
fi
snippets=$KVSTORE_ALONE
unset KVSTORE_ALONE KVSTORE_SERVER KVCTL_COMMAND
ip link set lo up
home=$(mktemp -d)
checkout=$home/kvstore
mkdir -p "$checkout" "$home/bin"
# shellcheck disable=SC2154 # The loop assigns the variable.
trap 'for cluster in .kvstore regions-demo standby; do "$kvctl" local down --wipe --directory "$checkout/$cluster" >/dev/null 2>&1 || true; done; { kill -9 $(jobs -p); wait; } 2>/dev/null || true; rm -rf "$home"' EXIT
# tools/up stores its data in the checkout, so the commands run in a temporary one that links to the real files.
for entry in "$root"/* "$root"/.[a-z]*; do
  case $(basename "$entry") in .git|.kvstore|.bench*) ;; *) ln -s "$entry" "$checkout/" ;; esac
done
printf '#!/bin/sh\nexec "%s" "$@"\n' "$server" >"$home/bin/KvStore.Server"
printf '#!/bin/sh\nexec "%s" "$@"\n' "$kvctl" >"$home/bin/kvctl"
chmod +x "$home"/bin/*
# Without this option, curl exits with 0 when a node refuses its request.
echo fail >"$home/.curlrc"
export HOME=$home CURL_HOME=$home PATH=$home/bin:$PATH:$root/artifacts/monitoring/bin

diagnose() { echo "The failure is in ${page:-the list of pages}."; cat "$home/out" "$home/err"; }

# Run the snippets in their own session (setsid), like the nodes. The Linux scheduler gives each session its own share
# of CPU time, so parallel tests cannot starve the snippets past the SDK's default timeout.
run_snippets() { setsid --wait "$snippets" "$@"; }

# elsewhere COMMAND: true if this script does not run the command. Each line names the reason or the test that runs it.
elsewhere() {
  case $1 in
    "tools/soak tests") ;;                                     # It runs all xunit tests.
    tools/test*) ;;                                            # It runs this script.
    "tools/up --native"*) ;;                                   # The long groups build the same programs.
    tools/bench*|*tools/kvbench*|tools/dev/profile*) ;;            # These need minutes on an idle machine.
    tools/dev/check-power*) ;;                                 # It runs kvctl check for 20 minutes.
    tools/pack*|"dotnet nuget "*|"dotnet add "*|"dotnet tool "*) ;;  # packages.sh tests these.
    docker*|*localhost:8301*) ;;                               # container.sh tests these.
    *prometheus*|tools/dev/dashboard*) ! { command -v prometheus && python3 --version; } >/dev/null 2>&1 ;; # These run only if they are installed.
    "kvctl doctor"*) ;;                                        # doctor.sh runs it. A busy machine is a problem.
    grpcurl*) ! command -v grpcurl >/dev/null ;;               # KvStore.Grpc.Tests make the same calls.
    etcdctl*|*"--keyspace etcd config/"*) ! command -v etcdctl >/dev/null ;;
    "kvctl check"*|"tools/kvctl check"*) ;;                    # local-check.sh and check.sh test these.
    tools/simulate) ;;                                         # The text only names the tool.
    *--plant*|*"simulate plants"*) ;;                          # planted-bugs.sh and faults-planted run these.
    "tools/jepsen suite"*) ;;                                  # The parts faults-* run this.
    *) return 1 ;;
  esac
}

# options_exist COMMAND: checks the options of a long-running command without running it in full. A fault-injection run
# gets a server path that does not exist, and must fail only for that reason. A simulator gets --help, with which
# it still rejects invalid options.
options_exist() {
  local words code=0
  read -ra words <<<"$1"
  [[ ! $1 =~ [[:upper:]]([^[:lower:]]|$) ]] || return 0 # The command has a placeholder, such as FILE or N.
  case $1 in
    # simulation.sh, stack.sh, disks.sh and fuzzing.sh run the short forms of these commands.
    "tools/soak simulation"*|"tools/soak stack"*|"tools/soak disks"*|"tools/soak fuzz"*) return ;;
    tools/simulate\ metamorphic*|tools/simulate\ stack*|tools/simulate\ disks*) words+=(--help) ;;
    tools/jepsen\ run*|tools/soak*) words+=(--server "$home/none") ;;
    tools/simulate*) echo "${words[*]:1} --help" >>"$home/simulations"; return ;;
    *) return ;;
  esac
  (cd "$checkout" && "${words[@]}") >"$home/out" 2>"$home/err" </dev/null || code=$?
  case ${words[0]} in
    tools/simulate) [ $code -eq 0 ] || fail "exit code $code: ${words[*]}" ;;
    *) grep -qx -- "--server $home/none: there is no such file" "$home/err" || fail "refused for another reason than its server: ${words[*]}" ;;
  esac
}

# until_interrupted COMMAND: writes a key until the command prints something, and then interrupts it.
until_interrupted() {
  local pid code=0
  : >"$home/out"
  (eval "exec $1") </dev/null >"$home/out" 2>"$home/err" & pid=$!
  until [ -s "$home/out" ]; do
    kill -0 $pid 2>/dev/null || fail "ended by itself: $1"
    "$kvctl" put user/1 ada >/dev/null
    sleep 0.1
  done
  kill -TERM $pid
  wait $pid || code=$?
  [ $code -eq 0 ] || fail "exit code $code after an interrupt: $1"
}

# resume_start: follows a failed start. It continues to wait if the nodes only need longer to start than kvctl waits.
resume_start() {
  for _ in {1..4}; do
    grep -q "is not ready after" "$home/err" || return 1
    ! "$checkout/tools/up" >"$home/out" 2>"$home/err" || return 0
  done
  return 1
}

start_cluster() { tools/up >"$home/out" 2>"$home/err" || resume_start || fail "tools/up"; }

# run_command COMMAND COMMENT: runs it in this shell, so that later commands see its variables.
run_command() {
  local command=$1 comment=$2 code=0 expected=0 printed
  elsewhere "$command" && return
  case $command in tools/jepsen*|tools/soak*|tools/simulate*) options_exist "$command"; return ;; esac
  case $comment in *"until Ctrl-C"*) until_interrupted "$command"; return ;; esac
  [[ $comment =~ exit\ code\ ([0-9]+) ]] && expected=${BASH_REMATCH[1]}
  # Run the built program directly, because dotnet run cannot restore packages inside the network namespace.
  command=$(sed -E 's|dotnet run -c Release --project (tools/([a-z]+)) --|\1/bin/Release/net10.0/\2|' <<<"$command")
  { eval "$command"; } </dev/null >"$home/out" 2>"$home/err" || code=$?
  case $command in tools/up|*"kvctl local restart "[1-3])
    if [ $code -ne "$expected" ] && [ "$expected" -eq 0 ] && resume_start; then code=0; fi ;;
  esac
  [ $code -eq "$expected" ] || fail "exit code $code: $command"
  case $comment in "=> "*)
    printed=$(tr '\t' ' ' <"$home/out" | sed ':join; N; $!b join; s/\n/, /g')
    [ "$printed" = "${comment#=> }" ] || fail "expected '${comment#=> }', got '$printed': $command" ;;
  esac
  # The page's C# snippet signs in as the user that was just created.
  if [[ $command == *"user add app --role app --with-password"* && -x $snippets ]]; then
    run_snippets as-user >"$home/out" 2>"$home/err" && grep -q 'user app may not read' "$home/out" || fail "the C# of a user"
  fi
  commands=$((commands + 1))
}

# run_blocks: runs the commands of the page's sh blocks one by one. A command can have several lines.
run_blocks() {
  local line command="" comment
  while IFS= read -r line <&3; do
    command+=$line$'\n'
    [[ $line != *\\ ]] && [ -z "$(bash -n <<<"$command" 2>&1)" ] || continue
    comment=""
    [[ $line =~ ^(.*[^ ])?\ *\ \#\ (.*)$ || $line =~ ^()\#\ (.*)$ ]] && comment=${BASH_REMATCH[2]}
    command=$(sed -E '$ s/(^| +)# .*$//' <<<"${command%$'\n'}")
    [ -z "$command" ] || run_command "$command" "$comment"
    command=""
  done 3< <(sed -n '/^```sh$/,/^```$/p' "$root/$page" | grep -v '^```')
  [ -z "$command" ] || fail "no whole command: $command"
}

# run_first_program: runs the first snippet of docs/start/client.md. It must print the key user/1, which the previous
# page wrote, and then keep watching.
run_first_program() {
  local pid
  : >"$home/out"
  setsid "$snippets" first-program >"$home/out" 2>"$home/err" & pid=$!
  until grep -qx 'user/1 = ada' "$home/out"; do
    kill -0 $pid 2>/dev/null || fail "the program has exited"
    "$kvctl" --timeout 60s get user/1 >/dev/null || fail "the previous page has not left the key user/1"
    sleep 0.2
  done
  kill $pid
  wait $pid || true
}

cd "$checkout"
commands=0
first_pages=$(sed -nE 's|^[0-9]+\. [^(]*\(([^)]*)\).*|docs/\1|p' "$root/docs/README.md")
[ "$(wc -l <<<"$first_pages")" -eq 11 ] || fail "docs/README.md does not list eleven pages"
case ${1:-} in
  "") pages=README.md ;;
  --rest) pages=$(cd "$root" && { find docs -name '*.md' | sort; ls jepsen/README.md tests/KvStore.Simulation/README.md src/*/README.md; } |
    grep -vxF -e "$first_pages" -e docs/operating/s3.md) ;; # s3.sh tests that page against an S3 store.
  *) pages=$* ;;
esac

if [ "${1:-}" = --rest ]; then
  # Nothing is started or reset between these pages, because a reader would not do so either.
  for page in $first_pages; do
    run_blocks
    [ "$page" != docs/start/client.md ] || run_first_program
  done
  tools/down --wipe >"$home/out" 2>"$home/err"
fi
# On a busy machine, the README's calls can need longer than kvctl's default timeout.
[ $# -ne 0 ] || export KVCTL_ENDPOINTS="127.0.0.1:7101,7102,7103;Timeout=60s"
# Use small WAL segments, because the other pages start dozens of nodes and each node fills two segments with zeros.
export KVSTORE_WalSegmentMebibytes=8
for page in $pages; do
  case $page in docs/operating/containers.md) continue ;; esac # container.sh tests this page.
  case $page in docs/operating/kubernetes.md) continue ;; esac # chart.sh tests this page.
  case $page in docs/operating/migrate-from-etcd.md) command -v etcdctl >/dev/null && command -v etcd >/dev/null || continue ;; esac
  if grep -q '^```sh$' "$root/$page"; then
    case $(grep -A 1 -m 1 '^```sh$' "$root/$page" | tail -n 1) in
      # A page that begins with tools/up expects a new cluster.
      tools/up*) tools/down --wipe >"$home/out" 2>"$home/err" ;;
      # Pages that begin with one of these commands need no running cluster.
      "tools/down --wipe"*|tools/bench*|tools/jepsen*|tools/simulate*|tools/pack*|"kvctl local up "*) ;;
      *) start_cluster ;;
    esac
    run_blocks
  fi
  while IFS= read -r command <&4; do elsewhere "$command" || options_exist "$command"; done 4< <(grep -oE '`tools/(jepsen run|soak|simulate)[^`]*`' "$root/$page" | tr -d '`')
done
if [ -s "$home/simulations" ]; then
  page="the simulations" code=0
  sort -u "$home/simulations" | tools/simulate --batch >"$home/out" 2>"$home/err" || code=$?
  [ $code -eq 0 ] || fail "exit code $code"
fi
echo "= $commands commands"
case ${1:-} in "") commands_min=3 ;; --rest) commands_min=80 ;; *) commands_min=0 ;; esac
[ $commands -ge $commands_min ] || fail "so few commands were found"
[ $# -eq 0 ] || exit 0
page="the pieces of C#"
unset KVCTL_ENDPOINTS
start_cluster
run_snippets >"$home/out" 2>"$home/err" || fail "exit code $?"
echo "= $(tail -n 1 "$home/out")"
