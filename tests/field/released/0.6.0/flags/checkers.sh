# connect-a-service.md: If it checks the token. rotate-a-key.md: A program with one key
. "$here/servers"
servers='app ports bearer basic query cookie body hmac hashed api'
secrets='checked other' units="$(printf 'rollcall-front-%s ' $servers) $servers"

on_hub() {
  import checked
  echo "OTHER_TOKEN=$(first other)" > /etc/other.env
  rollcall secret import other --env-file /etc/other.env --variable OTHER_TOKEN --format keep --used-by control
  rollcall service add caller-other --secret other --send-only
  rollcall rotation accept other no_service --for all --reason 'These programs only send it'
}

on_host() {
  echo "APP_TOKEN=$(first checked)" > /etc/checkers.env
  echo "token_hash = $(first checked | digest)" > /etc/hashed.conf
  env=EnvironmentFile=/etc/checkers.env
  serve app 'header env 0.0.0.0:8080' $env
  serve ports 'header env 0.0.0.0:8010 0.0.0.0:8011' $env EnvironmentFile=/etc/other.env
  for one in bearer:8012 basic:8013 query:8014 cookie:8015 body:8016 hmac:8017; do
    serve "${one%:*}" "${one%:*} env 0.0.0.0:${one#*:}" $env
  done
  serve hashed 'hash /etc/hashed.conf 0.0.0.0:8018'
  serve api 'jwt env 0.0.0.0:8019' $env

  rollcall service connect app --listen :8080 --yes
  rollcall service connect ports --secret checked other --exempt-path /healthz --trusted-proxy 10.0.0.0/8 \
    --listen :8010 --listen :8011 --yes
  rollcall service connect bearer --listen :8012 --header Authorization --share-port --ready-path /private --yes
  rollcall service connect basic --listen :8013 --basic-user ada --yes
  rollcall service connect query --listen :8014 --query-parameter key --yes
  rollcall service connect cookie --listen :8015 --cookie key --yes
  rollcall service connect body --listen :8016 --body-field key --yes
  rollcall service connect hmac --listen :8017 --hmac-header X-Signature --yes
  rollcall service connect hashed /etc/hashed.conf --listen :8018 --yes
  rollcall service connect api --listen :8019 --jwt --yes
  has_front $servers
}

ports="$(seq 8010 8019) 8080"

# `ask PORT TOKEN`
ask() {
  case $1 in
    8010 | 8011 | 8018 | 8080) get -H "X-Node-Token: $2" "control:$1" ;;
    8012) get -H "Authorization: Bearer $2" "control:$1" ;;
    8013) get -u "ada:$2" "control:$1" ;;
    8014) get "control:$1/?key=$2" ;;
    8015) get -b "key=$2" "control:$1" ;;
    8016) get -d "key=$2" "control:$1" ;;
    8017) get -d push -H "X-Signature: sha256=$(printf push | hmac "$2")" "control:$1" ;;
    8019) get -H "Authorization: Bearer $(jwt "$2" '"sub":"ada"')" "control:$1" ;;
  esac
}

call() {
  for port in $ports; do ask "$port" "$(current checked)"; done
  for port in 8010 8012; do get control:$port/healthz; done
}

verify() {
  for port in $ports; do
    refused ask "$port" "$(first checked)"
    if [ "$port" != 8018 ]; then has_loaded checked ask "$port" "$(current checked)"; fi
  done
  [ "$(ask 8018 "$(current checked)")" = "$(current checked | digest | digest)" ]
  refused get control:8011
  has_loaded other get -H "X-Node-Token: $(current checked)" control:8010/other
}
