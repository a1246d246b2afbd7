#!/usr/bin/env bash
# Every command and piece of C# of the manual, taken out of its pages: each page's blocks of `sh` run in one shell and on one cluster, as if somebody pasted them. A comment behind a command can be a promise:
#   # => TEXT       it prints that: lines with ", " between them, tabs as blanks
#   exit code N     it ends with N
#   until Ctrl-C    it prints something, and ends with 0 when it is interrupted
# Commands in the text of a page, and long runs, are only checked for options that exist.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
if [ -z "${KVSTORE_ALONE:-}" ]; then
  "$root/tools/dev/manual-words" | tail -n 1 | sed 's/^/= /'
  "${unshare[@]}" --net true 2>/dev/null || { echo "skipped manual: no network namespace can be made here"; exit 0; }
  build_jepsen
  "$root/tools/simulate" --help >/dev/null
  "$root/tools/simulate" metamorphic --help >/dev/null
  build tools/kvinspect
  snippets=$(mktemp -d)
  trap 'rm -rf "$snippets"' EXIT
  [ $# -gt 0 ] || "$root/tests/scripts/manual/build-snippets.sh" "$snippets"
  # The manual's ports are those of a cluster that a developer may have running.
  KVSTORE_ALONE=$snippets/out/snippets "${unshare[@]}" --net bash "$0" "$@"
  exit
fi
snippets=$KVSTORE_ALONE
unset KVSTORE_ALONE KVSTORE_SERVER KVCTL_COMMAND
ip link set lo up
home=$(mktemp -d)
checkout=$home/kvstore
mkdir -p "$checkout" "$home/bin"
trap 'for cluster in .kvstore regions-demo; do "$kvctl" local down --wipe --directory "$checkout/$cluster" >/dev/null 2>&1 || true; done; { kill -9 $(jobs -p); wait; } 2>/dev/null || true; rm -rf "$home"' EXIT
# The same files in a folder of its own, where tools/up puts its data.
for entry in "$root"/* "$root"/.[a-z]*; do
  case $(basename "$entry") in .git|.kvstore|.bench*) ;; *) ln -s "$entry" "$checkout/" ;; esac
done
printf '#!/bin/sh\nexec "%s" "$@"\n' "$server" >"$home/bin/KvStore.Server"
printf '#!/bin/sh\nexec "%s" "$@"\n' "$kvctl" >"$home/bin/kvctl"
chmod +x "$home"/bin/*
export HOME=$home PATH=$home/bin:$PATH:$root/artifacts/monitoring/bin

fail() { echo "$page: $1"; cat "$home/out" "$home/err"; exit 1; }

# The examples use the SDK's default timeout. Like the nodes, they run in a session of their own, which the scheduler
# gives its own share of CPU time, so that the tests beside them cannot starve them.
run_snippets() { setsid --wait "$snippets" "$@"; }

# What runs elsewhere: the command, and where.
elsewhere() {
  case $1 in
    tools/test*) ;;                                            # what runs this script
    "tools/up --native"*) ;;                                   # tools/test --all builds the same programs
    tools/bench*|*tools/kvbench*|tools/dev/profile*) ;;            # minutes on a machine that does nothing else
    tools/pack*|"dotnet nuget "*|"dotnet add "*|"dotnet tool "*) ;;  # packages.sh
    docker*|*localhost:8301*) ;;                               # container.sh
    *prometheus*|tools/dev/dashboard*) ! { command -v prometheus && python3 --version; } >/dev/null 2>&1 ;; # where they are installed
    grpcurl*) ! command -v grpcurl >/dev/null ;;               # where it is installed; what it asks for, KvStore.Grpc.Tests do
    etcdctl*|*"--keyspace etcd config/"*) ! command -v etcdctl >/dev/null ;; # where it is installed
    *"--plant"*) ;;                                            # planted-bugs.sh, and the group "planted" of the next line
    "tools/jepsen suite"*) ;;                                  # tools/test --all
    *) return 1 ;;
  esac
}

# options_exist COMMAND: a run on real processes that has all it needs but a server; a simulation of a second.
options_exist() {
  local words code=0
  read -ra words <<<"$1"
  case $1 in
    *[A-Z]*) return ;; # stands for something, such as FILE
    "tools/soak simulation"*) return ;; # simulation.sh is its short form
    tools/simulate\ metamorphic*) for i in "${!words[@]}"; do [ "${words[i]}" != --runs ] || words[i + 1]=1; done ;;
    tools/jepsen\ run*|tools/soak*) words+=(--server "$home/none") ;;
    tools/simulate*) for i in "${!words[@]}"; do case ${words[i]} in --runs|--hours|--minutes) words[i]=--runs words[i + 1]=1 ;; --seconds) words[i + 1]=1 ;; esac; done
      case " ${words[*]} " in *" --seconds "*) ;; *) words+=(--seconds 1) ;; esac ;;
    *) return ;;
  esac
  (cd "$checkout" && "${words[@]}") >"$home/out" 2>"$home/err" </dev/null || code=$?
  case ${words[0]} in
    tools/simulate) [ $code -lt 2 ] || fail "exit code $code: ${words[*]}" ;;
    *) grep -qx -- "--server $home/none: there is no such file" "$home/err" || fail "refused for another reason than its server: ${words[*]}" ;;
  esac
}

# until_interrupted COMMAND: somebody writes until it has said something.
until_interrupted() {
  local pid code=0
  : >"$home/out"
  (eval "exec $1") </dev/null >"$home/out" 2>"$home/err" & pid=$!
  until [ -s "$home/out" ]; do
    kill -0 $pid 2>/dev/null || fail "ended by itself: $1"
    "$kvctl" put user/1 ada >/dev/null
  done
  kill -TERM $pid
  wait $pid || code=$?
  [ $code -eq 0 ] || fail "exit code $code after an interrupt: $1"
}

# run_command COMMAND COMMENT: in this shell, so that the next one has its variables.
run_command() {
  local command=$1 comment=$2 code=0 expected=0 printed
  elsewhere "$command" && return
  case $command in tools/jepsen*|tools/soak*|tools/simulate*) options_exist "$command"; return ;; esac
  case $comment in *"until Ctrl-C"*) until_interrupted "$command"; return ;; esac
  [[ $comment =~ exit\ code\ ([0-9]+) ]] && expected=${BASH_REMATCH[1]}
  # No package can be fetched in here.
  command=$(sed -E 's|dotnet run -c Release --project (tools/([a-z]+)) --|\1/bin/Release/net10.0/\2|' <<<"$command")
  { eval "$command"; } </dev/null >"$home/out" 2>"$home/err" || code=$?
  [ $code -eq "$expected" ] || fail "exit code $code: $command"
  case $comment in "=> "*)
    printed=$(tr '\t' ' ' <"$home/out" | sed ':join; N; $!b join; s/\n/, /g')
    [ "$printed" = "${comment#=> }" ] || fail "expected '${comment#=> }', got '$printed': $command" ;;
  esac
  # The page's C# signs in as the user who was just made.
  if [[ $command == *"user add app --role app --with-password"* && -x $snippets ]]; then
    run_snippets as-user >"$home/out" 2>"$home/err" && grep -q 'user app may not read' "$home/out" || fail "the C# of a user"
  fi
  commands=$((commands + 1))
}

# run_blocks: what stands between ```sh and ``` of the page, one whole command after the other.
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

cd "$checkout"
commands=0
for page in ${*:-$(cd "$root" && ls README.md && find docs -name '*.md' | sort && ls jepsen/README.md tests/KvStore.Simulation/README.md src/*/README.md)}; do
  case $page in docs/operating/three-nodes.md) continue ;; esac # three-nodes.sh
  case $page in docs/operating/containers.md) continue ;; esac # container.sh
  case $page in docs/operating/kubernetes.md) continue ;; esac # chart.sh
  case $page in docs/operating/migrate-from-etcd.md) command -v etcdctl >/dev/null && command -v etcd >/dev/null || continue ;; esac
  case $#:$page in 0:docs/operating/s3.md) continue ;; esac # s3.sh, which has a store for it
  if grep -q '^```sh$' "$root/$page"; then
    # A page that begins with tools/up means a new cluster.
    case $(grep -A 1 -m 1 '^```sh$' "$root/$page" | tail -n 1) in tools/up*) tools/down --wipe >"$home/out" 2>"$home/err" ;; esac
    tools/up >"$home/out" 2>"$home/err" || fail "tools/up"
    run_blocks
  fi
  while IFS= read -r command <&4; do elsewhere "$command" || options_exist "$command"; done 4< <(grep -oE '`tools/(jepsen run|soak|simulate)[^`]*`' "$root/$page" | tr -d '`')
done
echo "= $commands commands"
[ $# -eq 0 ] || exit 0
[ $commands -ge 40 ] || { echo "so few commands were found"; exit 1; }
page="the pieces of C#"
tools/up >"$home/out" 2>"$home/err"
run_snippets >"$home/out" 2>"$home/err" || fail "exit code $?"
echo "= $(tail -n 1 "$home/out")"
