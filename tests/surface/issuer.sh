# An issuer as a user of 0.3.0 wrote it. Usage: sh issuer.sh DIR. A key is valid while DIR has a file of its name.
set -eu
cd "$1"
read -r input
field() { printf %s "$input" | sed -n "s/.*\"$1\": *\"\([A-Za-z0-9_-]*\)\".*/\1/p"; }
key=$(field credential)
case $(field action) in
  create) key=key-$(field id); touch "$key"; echo "{\"credential\": \"$key\"}" ;;
  test) if [ -f "$key" ]; then echo '{"accepted": true}'; else echo '{"accepted": false}'; fi ;;
  usage) echo '{"delaySeconds": 0, "uses": []}' ;;
  enable) touch "$key"; echo '{}' ;;
  disable | destroy) rm -f "$key"; echo '{}' ;;
  *) echo '{"error": "unknown action"}' ;;
esac
