# Functions with which the scripts "open" check the HTTP API. They keep their files in the working directory.
passed=0 failed=0
# flatten: prints each value of a JSON text on a line of its own, such as items.0.key="a", and the size of each array, such as items.length=1.
flatten() {
  LC_ALL=C grep -aoE '"([^"\\]|\\.)*"|[][{}]|[^][{},:"[:space:]]+' | LC_ALL=C awk '
    function path(  i, p) { for (i = 1; i <= depth; i++) p = p (i > 1 ? "." : "") at[i]; return p }
    function advance() { if (list[depth]) at[depth]++; else named[depth] = 0 }
    $0 == "]" || $0 == "}" { count = at[depth--]; if ($0 == "]") print path() (depth ? "." : "") "length=" count; advance(); next }
    depth && !list[depth] && !named[depth] { at[depth] = substr($0, 2, length($0) - 2); named[depth] = 1; next }
    $0 == "[" || $0 == "{" { list[++depth] = $0 == "["; at[depth] = named[depth] = 0; next }
    { print path() "=" $0; advance() }'
}
# call METHOD URL [CURL OPTION…]: writes the file "facts", with the lines status=…, header.NAME=…, body=… and the values of a JSON body.
# After a transient error it tries again, unless that could apply a write twice.
call() {
  local method=(-X "$1") end=$((SECONDS + 60)); [ "$1" != HEAD ] || method=(--head)
  while :; do
    : >body; : >head
    curl -s --noproxy '*' --max-time 60 -o body -D head -w 'status=%{http_code}\n' "${method[@]}" "${@:2}" >facts
    sed -nE 's/\r$//; s/^([^: ]+): */header.\L\1\E=/p' head >>facts
    [ "$1" = HEAD ] || if grep -qi '^content-type:.*json' head; then flatten <body; else echo "body=$(head -c 200 body | tr -d '\0')"; fi >>facts
    grep -qxE 'status=(429|503|504)' facts && [ $SECONDS -lt $end ] || break
    [[ $1 = GET || $1 = HEAD || $* = *Idempotency-Key:* ]] || grep -qx outcomeUnknown=false facts || break
    sleep 0.3
  done
}
# stream COUNT EVENT URL [CURL OPTION…]: reads server-sent events until COUNT of them have the name EVENT. The facts of the first one start with "1.".
# The command in $meanwhile runs after the stream's first event.
stream() {
  local seen=0 line name= id= data= started= reader
  exec 7< <(exec curl -sN --noproxy '*' --max-time 60 -D head "${@:3}"); reader=$!; : >events
  while [ $seen -lt "$1" ] && IFS= read -r line <&7; do
    line=${line%$'\r'}
    case $line in
      event:*) read -r name <<<"${line#*:}" ;;
      id:*) read -r id <<<"${line#*:}" ;;
      data:*) data+=${line#*:} ;;
      '') [ -n "$name" ] || continue
        [ -n "$started" ] || { started=1; echo "first=$name" >>events; eval "${meanwhile:-}"; }
        [ "$name" != "$2" ] || { seen=$((seen + 1)); { echo "id=$id"; flatten <<<"$data"; } | sed "s/^/$seen./" >>events; }
        name= data= ;;
    esac
  done
  kill $reader 2>/dev/null; exec 7<&-
  { sed -nE 's/\r$//; 1s/^[^ ]* ([0-9]+).*/status=\1/p; s/^([^: ]+): */header.\L\1\E=/p' head; cat events; } >facts
}
# fact NAME: the value of a fact, without its quotes.
fact() { sed -nE "s/^$1=\"?([^\"]*)\"?\$/\\1/p" facts | head -n 1; }
# holds NAME FACT…: each FACT is an extended regular expression for a whole line of the facts. With "!" before it, no fact may have that name.
holds() {
  local name=$1 each; shift
  for each in "$@"; do
    case $each in '!'*) ! grep -aqE -- "^${each#!}[=.]" facts ;; *) grep -aqxE -- "$each" facts ;; esac && continue
    failed=$((failed + 1)); echo "FAIL  $name: not $each in: $(grep -avE '^header.(date|server|content-length|x-content|cross-origin|content-security|kvstore-cluster)' facts | head -c 400 | tr '\n' ' ')"; return
  done
  passed=$((passed + 1)); echo "ok    $name"
}
# problem NAME STATUS CODE [FACT…]: the response is a problem document.
problem() { holds "$1" "status=$2" 'header.content-type=application/problem\+json.*' 'title=".+"' 'detail=".+"' "code=\"$3\"" outcomeUnknown=false "${@:4}"; }
