# recipes.md: Prometheus
secrets=fleet-token units=prometheus

on_hub() { import fleet-token; }

# It scrapes the site of basic.sh.
on_host() {
  rollcall service add prometheus --secret fleet-token --send-only --owner prometheus
  cat > /etc/prometheus/prometheus.yml << 'END'
global: { scrape_interval: 3s }
scrape_configs:
  - job_name: fleet
    basic_auth:
      username: prometheus
      password_file: /etc/rollcall/tokens/prometheus/send
    static_configs:
      - targets: ["127.0.0.1:8084"]
END
  systemctl start prometheus
}

holds() { get 127.0.0.1:9090/api/v1/query --data-urlencode "query=$1" | grep '"value"'; }
call() { holds 'up == 1'; }
verify() { eventually holds "timestamp(jobs) > $(date +%s)"; }
