# recipes.md: webhook
secrets=webhook units=webhook

on_hub() { import webhook; }

on_host() {
  cat > /etc/webhook.conf << 'END'
- id: deploy
  execute-command: /bin/true
  response-message: deploying
  trigger-rule:
    match:
      type: payload-hmac-sha256
      secret: {{send | json}}
      parameter: { source: header, name: X-Hub-Signature-256 }
END
  edit webhook << 'END'
[Service]
ExecStart=
ExecStart=/usr/bin/rollcall run --secret webhook --listen :9000 --hmac-header X-Hub-Signature-256 --template /etc/webhook.conf \
  -- webhook -ip 127.0.0.1 -port {port} -hooks {template}
END
}

ask() { get --json {} -H "X-Hub-Signature-256: sha256=$(printf {} | hmac "$2")" "127.0.0.1:$1/hooks/deploy" | grep deploying; }
call() { ask 9000 "$(current webhook)"; }

verify() {
  only_new webhook ask 9000
  ask "$(systemctl status -l -n 0 webhook | sed -n 's/.* -port \([0-9][0-9]*\) .*/\1/p')" "$(current webhook)"
}
