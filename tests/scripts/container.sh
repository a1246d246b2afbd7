#!/usr/bin/env bash
# Tests the Dockerfile's image without a container engine. The node runs with the image's environment, user and entry
# point in its own root directory and network namespace. Outside clients connect to the node's own address and through
# mapped ports, also when the volume was created with other addresses.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
for program in ip nft unshare chroot curl xz; do
  command -v $program >/dev/null || { echo "skipped container: $program is missing"; exit 0; }
done
[ "$(id -u)" -eq 0 ] || { echo "skipped container: only root makes network namespaces"; exit 0; }
if [ -z "${KVSTORE_IN_CONTAINER_TEST:-}" ]; then
  build_product
  export KVSTORE_IN_CONTAINER_TEST=1
  exec unshare --mount --net --propagation private bash "$0"
fi
unset KVSTORE_IN_CONTAINER_TEST KVSTORE_SERVER

# The script reads the last stage of the Dockerfile, whose base image sets APP_UID.
export APP_UID=1654
joined() { sed -e ':join' -e '/\\$/N; s/\\\n//; t join' "$1"; }
stage=$(joined "$root/Dockerfile" | tac | sed '/^FROM /q' | tac)
instruction() { sed -n "s/^$1 //p" <<<"$stage"; }
mapfile -t environment < <(instruction ENV | xargs -n 1)
user=$(instruction USER | sed "s/\$APP_UID/$APP_UID/")
mapfile -t entry < <(instruction ENTRYPOINT | tr -d '[]"' | tr ',' '\n' | sed 's/^ *//')
[ ${#environment[@]} -gt 0 ] && [ -n "$user" ] && [ ${#entry[@]} -gt 0 ] || fail "the Dockerfile has no ENV, USER or ENTRYPOINT"

# The image consists of this machine's system directories and the results of COPY and RUN in the last stage.
home=$(mktemp -d) image=$home/image
diagnose() { cat "$home/log"; }
trap 'kill -9 $(cat "$home/pid" 2>/dev/null) 2>/dev/null || true; cd /; umount -l "$image"; ip netns delete node; rm -rf "$home"' EXIT
mkdir "$image"
mount -t tmpfs -o mode=755 image "$image"
for folder in usr etc dev proc sys; do mkdir "$image/$folder"; mount --rbind "/$folder" "$image/$folder"; done
for folder in bin sbin lib lib64; do
  if [ -L /$folder ]; then cp -a /$folder "$image/$folder"; elif [ -d /$folder ]; then mkdir "$image/$folder"; mount --rbind /$folder "$image/$folder"; fi
done
mkdir -m 1777 "$image/tmp"
read -ra copied < <(instruction "COPY --from=build")
programs=$image${copied[-1]}
mkdir -p "$programs"
for source in "${copied[@]::${#copied[@]}-1}"; do
  case $source in
    /server/*) cp "$(dirname "$server")/${source#/server/}" "$programs" ;;
    /kvctl/*) cp "$(dirname "$kvctl")/${source#/kvctl/}" "$programs" ;;
    *) cp "$root/${source#/source/}" "$programs" ;;
  esac
done
if [ -f "$server.dll" ] || [ -f "$kvctl.dll" ]; then
  # The programs of this checkout are not native, so they need their libraries and the runtime.
  cp -rf "$(dirname "$server")"/. "$(dirname "$kvctl")"/. "$programs"
  mkdir "$image/opt/dotnet"
  mount --bind "$DOTNET_ROOT" "$image/opt/dotnet"
  environment+=(DOTNET_ROOT=/opt/dotnet)
fi
chroot "$image" sh -ec "$(instruction RUN)"

# A veth pair connects the simulated host to the container. The host's ports 8101 and 8301 are mapped as with
# -p 127.0.0.1:8101:7101 -p 127.0.0.1:8301:7301.
mkdir -p /run/netns
mount -t tmpfs netns /run/netns
ip netns add node
ip link set lo up
ip link add host type veth peer name eth0 netns node
ip address add 10.77.0.1/24 dev host
ip link set host up
ip -n node address add 10.77.0.2/24 dev eth0
ip -n node link set eth0 up
ip -n node link set lo up
echo 1 >/proc/sys/net/ipv4/conf/all/route_localnet
nft -f - <<'RULES'
table ip mapped {
  chain out { type nat hook output priority -100; ip daddr 127.0.0.1 tcp dport 8101 dnat to 10.77.0.2:7101; ip daddr 127.0.0.1 tcp dport 8301 dnat to 10.77.0.2:7301; }
  chain back { type nat hook postrouting priority 100; ip daddr 10.77.0.2 masquerade; }
}
RULES

# run [NAME=VALUE...]: starts the container with these variables, like `docker run -e`.
run() {
  ip netns exec node env -i HOME=/tmp "${environment[@]}" "$@" \
    chroot --userspec="$user:$user" "$image" "${entry[@]}" >"$home/log" 2>&1 &
  echo $! >"$home/pid"
}
# ready [ARGUMENT OF curl...]: waits until the node is ready.
ready() {
  until curl -sf "${@:-http://localhost:8301/readyz}" >/dev/null; do kill -0 "$(cat "$home/pid")" 2>/dev/null || fail "the node has ended"; read -rt 0.1 <> <(:) || true; done
}
stop() {
  kill "$(cat "$home/pid")"
  local code=0; wait "$(cat "$home/pid")" || code=$?
  same $code 0
}
at() { local endpoint=$1; shift; KVCTL_ENDPOINTS=http://$endpoint "$kvctl" "$@"; }
# inside COMMAND...: runs the command in the container, like `docker exec`.
inside() { ip netns exec node env -i HOME=/tmp "${environment[@]}" chroot --userspec="$user:$user" "$image" "$@"; }

# variables_of NAME: prints the variables that the manual passes to the container with this name.
variables_of() { joined "$root/docs/operating/containers.md" | grep -e "--name $1 " | grep -oP '(?<= -e )\S+'; }
# refused CODE: waits until the container has exited with this code.
refused() {
  local code=0; wait "$(cat "$home/pid")" || code=$?
  same $code "$1"
}

# Without TLS, the image needs the same consent as the program.
run
refused 2
grep -q "set Insecure = true .* upgrade steps of 0.10.0" "$home/log" || fail "the node does not name the remedy"

# A member of a cluster with TLS, as the manual shows.
mapfile -t member < <(variables_of node-1)
"$kvctl" cert create ca --cluster shop --directory "$image/node" >/dev/null
"$kvctl" cert create node 1 --host 10.77.0.2 --directory "$image/node" >/dev/null
"$kvctl" cert create client app --directory "$image/node" >/dev/null
echo '{"Founders":[{"NodeId":1,"ClientAddress":"10.77.0.2:7101","PeerAddress":"10.77.0.2:7201"}]}' >"$image/node/cluster.json"
chown -R "$user" "$image/node"
run "${member[@]}"
ready --cacert "$image/node/ca.crt" https://10.77.0.2:7301/readyz
same "$("$kvctl" --endpoints https://10.77.0.2:7101 --ca "$image/node/ca.crt" --cert "$image/node/client-app.crt" put a 1)" "revision 1"
stop
find "$image/data" -mindepth 1 -delete

# All further containers are the manual's trial.
mapfile -t -O ${#environment[@]} environment < <(variables_of kvstore)

# Create lost+found, to simulate a volume that is the root of an ext4 file system.
mkdir -m 700 "$image/data/lost+found"
run
ready
same "$(at 127.0.0.1:8101 put a 1)" "revision 1"
same "$(inside kvctl get a)" 1
same "$(inside dotnet /opt/kvstore/kvctl/kvctl.dll get a)" 1
same "$(find "$image/data" -name cpr-checkpoints -prune -o -perm /077 -print)" ""
same "$(at 10.77.0.2:7101 get a)" 1
same "$(at localhost:8101 get a --quorum)" 1
nodes=$(at 127.0.0.1:8101 node list)
[[ $nodes != *0.0.0.0:7101* ]] || fail "the node advertises its listen address: $nodes"
grep -q "set ClientAddress to the address for clients and ClientListenAddress to 0.0.0.0:7101" "$home/log" || fail "the node does not say what to set"
stop

# The node advertises another address to its clients, as the manual shows, and reuses the previous volume.
run KVSTORE_ClientAddress=127.0.0.1:8101 KVSTORE_ClientListenAddress=0.0.0.0:7101 KVSTORE_PeerAddress=10.77.0.2:7201
ready
same "$(at 127.0.0.1:8101 get a)" 1
same "$(at 10.77.0.2:7101 node list | grep -c 127.0.0.1:8101)" 1
same "$(at 10.77.0.2:7101 node list | grep -c 10.77.0.2:7201)" 1
stop

# The node opens a volume that the first release's image created.
find "$image/data" -mindepth 1 -delete
tar xJf "$root/tests/releases/0.1.0/volume.tar.xz" -C "$image/data"
chown -R "$user" "$image/data"
run
ready
same "$(at 127.0.0.1:8101 get kept)" "since d5f1329"
same "$(at 127.0.0.1:8101 put kept on)" "revision 2"
stop

# The node starts with the variables that Kubernetes sets for a service named kvstore.
run KVSTORE_PORT=tcp://10.96.0.7:7101 KVSTORE_SERVICE_HOST=10.96.0.7 KVSTORE_SERVICE_PORT=7101 KVSTORE_PORT_7101_TCP=tcp://10.96.0.7:7101
ready
stop

# The volume belongs to another user.
chown -R 0:0 "$image/data"
chmod -R go-w "$image/data"
run
refused 1
same "$(grep -vc ' info: ' "$home/log")" 1
grep -q "^the data directory /data cannot be used: .*Permission denied" "$home/log" || fail "the node does not say why"
