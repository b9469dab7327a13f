# Each script has the command lines of a released guide, with flags for its prompts and shorter lifetimes. It defines:
#
#   secrets  what to rotate
#   units    what to restart at the end
#   deploy   optional: what the guide does on each other host before the import
#   on_hub   the setup on `control`
#   on_host  the setup on each other host, or on `control` if there is none
#   call     uses the program. It runs throughout the upgrade and the rotation, and must never fail
#   verify   asks the program whether it has the new version, and no longer the first

# A script can replace this with what the guide does after a rotation.
afterwards() { :; }
deploy() { :; }

here=/usr/share/released
field=$here/tests/field

# The value of a secret before its rotation, and the one that callers send now.
first() { echo "$1" | sha256sum | cut -c 1-48; }
first_key() { first "$1" | head -c 32 | base64; }
current() { cat "/etc/rollcall/tokens/caller-$1/send"; }

# `import NAME [FLAG...]` is for recipes that begin with an imported secret. Several scripts may share one.
import() {
  if [ -d "/etc/rollcall/tokens/caller-$1" ]; then return; fi
  first "$1" | rollcall secret import "$@" --file -
  rollcall service add "caller-$1" --secret "$1" --send-only
}

# `unit NAME SETTING...`
unit() (
  name=$1
  shift
  printf '%s\n' '[Service]' "$@" > "/etc/systemd/system/$name.service"
)

# For a program whose package has neither a user nor a unit.
user_and_unit() {
  useradd --system --create-home --home-dir "/var/lib/$1" "$1"
  unit "$1" "User=$1" 'WorkingDirectory=~'
}

# `start_as_user NAME COMMAND` is for a program whose package has neither a user nor a unit.
start_as_user() {
  user_and_unit "$1"
  echo "ExecStart=$2" >> "/etc/systemd/system/$1.service"
  systemctl start "$1"
}

# `has_front UNIT...` fails if a unit has a wrapper, or no running front.
has_front() (
  for name; do
    systemctl is-active "rollcall-front-$name"
    if systemctl show -p ExecStart "$name" | grep rollcall; then exit 1; fi
  done
)

# `on_terminal COMMAND [QUESTION ANSWER]...` is for a command whose questions have no flags. It also confirms each plan.
on_terminal() { python3 "$here/terminal.py" "$@" '\[y/N\] $' y; }

# Like `systemctl edit UNIT` with the text on standard input, and a restart.
edit() {
  mkdir -p "/etc/systemd/system/$1.service.d"
  cat > "/etc/systemd/system/$1.service.d/override.conf"
  systemctl daemon-reload
  systemctl restart "$1"
}

# As a condition, a function would ignore `set -e`. As a background job, it does not.
eventually() {
  for _ in $(seq 90); do
    "$@" 2> /dev/null &
    if wait $!; then return; fi
    sleep 1
  done
  "$@"
}

get() { curl -fsS --max-time 120 "$@"; }

# `refused COMMAND...` is for a command that ends with `get`.
refused() { "$@" 2>&1 | grep 'returned error: 40[013]'; }

# `only_new SECRET COMMAND...` runs the command with each version as its last argument.
only_new() (
  secret=$1
  shift
  "$@" "$(current "$secret")"
  refused "$@" "$(first "$secret")"
)

base64url() { basenc --base64url -w 0 | tr -d =; }
hmac() { openssl dgst -sha256 -hmac "$1" -r | cut -d ' ' -f 1; }

# `jwt KEY CLAIMS`
jwt() (
  claims="{$2,\"exp\":$(($(date +%s) + 300))}"
  content=$(printf '{"alg":"HS256","typ":"JWT"}' | base64url).$(printf %s "$claims" | base64url)
  echo "$content.$(printf %s "$content" | openssl dgst -sha256 -hmac "$1" -binary | base64url)"
)

# A user at a site with `/login` and `/me`, which renews its signed cookie at each visit.
log_in() { get -c /run/first-cookie "$1/login?name=ada" && cp /run/first-cookie /run/cookie; }
visit() { get -b /run/cookie -c /run/cookie "$1/me"; }
only_new_cookie() {
  visit "$1"
  refused get -b /run/first-cookie "$1/me"
}

# `nginx_site NAME PORT BACKEND COMMAND...` starts a site, and then adds the three lines that the command prints.
nginx_site() (
  file=/etc/nginx/conf.d/$1.conf
  site="%s\nserver {\nlisten 127.0.0.1:$2;\n%s\nlocation / {\n%s\nproxy_pass http://127.0.0.1:$3;\n}\n}\n"
  shift 3
  printf "$site" > "$file"
  systemctl reload-or-restart nginx
  printed=$("$@")
  echo "$printed" | grep -o 'include .*;' | xargs -d '\n' printf "$site" > "$file"
  systemctl reload nginx
)
