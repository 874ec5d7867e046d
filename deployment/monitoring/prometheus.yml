# Monitors three nodes: prometheus --config.file=prometheus.yml
global:
  scrape_interval: 15s

rule_files: [alerts.yml]

# Alerts notify nobody until an Alertmanager is configured here.
# alerting:
#   alertmanagers: [{static_configs: [{targets: ["localhost:9093"]}]}]

scrape_configs:
  - job_name: parley
    # Nodes with ACCESS=closed require a token. On one of their servers, as root:
    #   parley access token --user prometheus --read 'node*:' --for 365d
    # For nodes with ACCESS=open, remove these two lines.
    authorization:
      credentials_file: parley.token
    # Nodes with a certificate take the token only over TLS:
    # scheme: https
    # tls_config: {ca_file: ca.crt}
    static_configs:
      - targets: ["192.168.1.10:8001", "192.168.1.11:8002", "192.168.1.12:8003"]
