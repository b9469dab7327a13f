# recipes.md: webhook
secrets=webhook units='rollcall-front-webhook webhook'

on_hub() { import webhook; }

on_host() {
  cat > /etc/webhook.conf << END
- id: deploy
  execute-command: /bin/true
  response-message: deploying
  trigger-rule:
    match:
      type: payload-hmac-sha256
      secret: $(first webhook)
      parameter: { source: header, name: X-Hub-Signature-256 }
END
  systemctl start webhook
  eventually ask "$(first webhook)"
  rollcall service connect webhook --listen :9000 --hmac-header X-Hub-Signature-256 --yes
  has_front webhook
}

ask() { get --json {} -H "X-Hub-Signature-256: sha256=$(printf {} | hmac "$1")" 127.0.0.1:9000/hooks/deploy | grep deploying; }
call() { ask "$(current webhook)"; }
verify() { only_new webhook ask; }

# Only without its front does the program itself say which version it has loaded.
afterwards() {
  rollcall service remove webhook
  call
  # webhook answers a wrong signature with status 500.
  ask "$(first webhook)" 2>&1 | grep "returned error: 500"
}
