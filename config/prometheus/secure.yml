# Scrapes the three nodes that tools/up --secure starts. To create the scraper's certificate and user, see
# docs/operating/monitoring.md#with-tls-and-users.
global:
  scrape_interval: 5s
  evaluation_interval: 5s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: kvstore
    scheme: https
    tls_config:
      ca_file: ../../.kvstore/certs/ca.crt
      cert_file: ../../.kvstore/certs/client-scraper.crt
      key_file: ../../.kvstore/certs/client-scraper.key
    static_configs:
      - targets: [127.0.0.1:7301, 127.0.0.1:7302, 127.0.0.1:7303]
