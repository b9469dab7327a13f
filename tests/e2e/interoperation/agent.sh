#!/bin/sh
# An independent agent, written from docs/reference/protocol.md with openssl and curl. It joins and sends heartbeats,
# but cannot decrypt deliveries, because the openssl CLI has no AEAD.
#
#   agent.sh bearer MASTER_FILE HOST INCARNATION              prints a heartbeat bearer (4.2, 4.3)
#   agent.sh join TOKEN_FILE PINNED HOST DIR          redeems a token (5), pinned to the keys in it
#   agent.sh heartbeat MASTER_FILE INCARNATION HUB CA HOST SEQ DIR heartbeats (7), over a chain that curl has verified
#
# DIR holds the host key and the response (answer.json). For tests only: openssl takes keys as arguments, which every
# local user can read.
set -eu

base64url() { openssl base64 -A | tr -- '+/' '-_' | tr -d '='; }

unbase64url() {
  text=$(tr -- '-_' '+/')
  while [ $((${#text} % 4)) -ne 0 ]; do text="$text="; done
  printf '%s' "$text" | openssl base64 -d -A
}

hex() { od -An -v -tx1 | tr -d ' \n'; }

# 4.2: HKDF-Expand with the master as the pseudorandom key.
derive_heartbeat_key() {
  info=$(printf 'rollcall/derive/v1\000heartbeat\000%s\000%s' "$2" "$3" | hex)
  openssl kdf -binary -keylen 32 -kdfopt digest:SHA2-256 -kdfopt mode:EXPAND_ONLY \
    -kdfopt "hexkey:$(hex <"$1")" -kdfopt "hexinfo:$info" HKDF
}

# 3.1: prefix_, and base64url of the value and its checksum. The value stays in a file: a variable holds no NUL.
print_bearer() {
  { printf 'rcb_' && cat "$1"; } | openssl dgst -sha256 -binary | head -c 4 >"$1.checksum"
  printf 'rcb_%s\n' "$(cat "$1" "$1.checksum" | base64url)"
}

# 4.1: expands the seed, and joins the public halves. OpenSSL before 3.5 has no ML-KEM, so node derives that half.
create_host_key() {
  openssl rand -out "$1/host-key" 32
  openssl dgst -shake256 -xoflen 96 -binary "$1/host-key" >"$1/expanded"
  {
    head -c 64 "$1/expanded" | node -e '
      const key = crypto.createPrivateKey({ key: fs.readFileSync(0), format: "raw-seed", asymmetricKeyType: "ml-kem-768" });
      process.stdout.write(crypto.createPublicKey(key).export({ format: "raw-public" }));'
    # The PKCS #8 header of an X25519 key (RFC 8410).
    { printf 'MC4CAQAwBQYDK2VuBCIEIA' | unbase64url && tail -c 32 "$1/expanded"; } |
      openssl pkey -inform DER -pubout -outform DER | tail -c 32
  } >"$1/host-key.pub"
}

host_public_key() { cat "$1/host-key.pub"; }

mac() { openssl mac -binary -digest SHA256 -macopt "hexkey:$1" HMAC; }

case $1 in
bearer)
  key=$(mktemp -d)
  trap 'rm -r "$key"' EXIT
  derive_heartbeat_key "$2" "$3" "$4" >"$key/value"
  print_bearer "$key/value"
  ;;
join)
  token_file=$2 pinned=$3 host=$4 dir=$5
  # Strip the four-byte checksum after the JSON.
  json=$(sed -e 's/^rce_//' "$token_file" | tr -d '\n' | unbase64url | head -c -4)
  secret=$(printf '%s' "$json" | sed -e 's/.*"secret":"\([^"]*\)".*/\1/' | unbase64url | hex)
  hub=$(printf '%s' "$json" | sed -e 's/.*"hubs":\["\([^"]*\)".*/\1/')
  [ -e "$dir/host-key" ] || create_host_key "$dir"
  [ -e "$dir/instance" ] || openssl rand -out "$dir/instance" 16
  key=$(printf 'rollcall/enrol/v1\001' | mac "$secret" | hex)
  {
    printf 'rollcall/enrol-proof/v1\000%s\000' "$host"
    host_public_key "$dir"
    printf '\000'
    openssl dgst -sha256 -binary </dev/null
    printf '\000'
    cat "$dir/instance"
  } | mac "$key" >"$dir/proof"
  printf '{"host":"%s","hostKey":{"suite":"x-wing","public":"%s"},"instance":"%s","proof":"%s"}' \
    "$host" "$(host_public_key "$dir" | base64url)" "$(base64url <"$dir/instance")" "$(base64url <"$dir/proof")" |
    curl -sS --tlsv1.3 --insecure --pinnedpubkey "$pinned" -H 'Content-Type: application/json' --data-binary @- \
      -o "$dir/answer.json" -w '%{http_code}\n' "$hub/v1/join"
  ;;
heartbeat)
  master=$2 incarnation=$3 hub=$4 ca=$5 host=$6 seq=$7 dir=$8
  [ -e "$dir/host-key" ] || create_host_key "$dir"
  [ -e "$dir/instance" ] || openssl rand -out "$dir/instance" 16
  held=$(cat "$dir/held.json" 2>/dev/null || printf '{}')
  printf '{"instance":"%s","seq":%s,"hostKey":{"suite":"x-wing","public":"%s"},"held":%s,"refused":[],"agent":{"version":"shell"},"startup":"fresh","sentAt":"%s"}' \
    "$(base64url <"$dir/instance")" "$seq" "$(host_public_key "$dir" | base64url)" "$held" "$(date -u +%Y-%m-%dT%H:%M:%SZ)" >"$dir/heartbeat.json"
  {
    printf 'header = "Authorization: Bearer %s"\n' "$(sh "$0" bearer "$master" "$host" "$incarnation")"
    printf 'header = "X-Rollcall-Host: %s"\n' "$host"
  } | curl -sS --tlsv1.3 --cacert "$ca" -K - -H 'Content-Type: application/json' --data-binary "@$dir/heartbeat.json" \
    -o "$dir/answer.json" -D "$dir/headers" -w '%{http_code}\n' "$hub/v1/heartbeat"
  ;;
esac
