# Runs SeaweedFS, a real S3 store, for a script that is root in its own network namespace. It needs assertions.sh.

# start_s3 ADDRESS DIRECTORY LOG: starts the store as a background job on port 8333, and creates the bucket "backups".
start_s3() {
  s3_url=http://$1:8333
  mkdir "$2"
  echo '{"identities":[{"name":"example","actions":["Admin"],
    "credentials":[{"accessKey":"example","secretKey":"example-secret"}]}]}' >"$2/users.json"
  # Its services call each other through sockets with fixed names in /tmp, so concurrent stores need separate ones.
  # The program is opened first, because the mount would hide a checkout in /tmp.
  GOMAXPROCS=1 GOGC=400 TMPDIR=/tmp unshare --mount sh -c 'mount --bind "$0" /tmp && exec /proc/self/fd/3 "$@"' "$2" \
    server -dir=/tmp -ip="$1" -master.telemetry=false -master.peers=none -master.volumeSizeLimitMB=64 -volume.max=32 \
    -volume.minFreeSpace=0 -s3 -s3.config=/tmp/users.json -s3.port.iceberg=0 3<"$(command -v weed)" >"$3" 2>&1 &
  within 120 s3_request PUT backups
  within 120 s3_request PUT backups/ready -H 'Content-Type: text/plain' -d yes
}

# s3_request METHOD PATH [OPTION OF curl...]: sends a signed request directly to the store.
s3_request() {
  curl -fsS -m 20 -X "$1" "$s3_url/$2" --aws-sigv4 aws:amz:us-east-1:s3 -u example:example-secret \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "${@:3}"
}
