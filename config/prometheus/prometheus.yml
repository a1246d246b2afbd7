# Scrapes the three nodes that tools/up starts: prometheus --config.file=config/prometheus/prometheus.yml
global:
  scrape_interval: 5s
  evaluation_interval: 5s
rule_files: [alerts.yml]
scrape_configs:
  # The alert rules and the dashboard depend on this job name.
  - job_name: kvstore
    static_configs:
      - targets: [127.0.0.1:7301, 127.0.0.1:7302, 127.0.0.1:7303]
