# Three nodes, Prometheus with the alerts and Grafana with the dashboard, on one machine:
#   docker compose -f config/compose/compose.yaml up -d
#   kvctl --endpoints http://10.77.1.1:7101 put a 1            Grafana: http://127.0.0.1:3000
# This is a trial. The nodes have neither TLS nor authentication, so publish ports only on 127.0.0.1.
name: kvstore

x-node: &node
  # node-1 builds this image for all three. It is never pulled.
  image: kvstore
  pull_policy: never
  restart: on-failure
  stop_grace_period: 30s
  healthcheck:
    # The image has no curl.
    test: [CMD, bash, -c, "exec 3<>/dev/tcp/127.0.0.1/7301; printf 'GET /readyz HTTP/1.0\\r\\n\\r\\n' >&3; head -n 1 <&3 | grep -q 200"]
    interval: 5s
    start_period: 60s

services:
  node-1:
    <<: *node
    build: ../..
    environment: { KVSTORE_Insecure: "true", KVSTORE_CONFIG: /cluster.json, KVSTORE_NodeId: "1" }
    volumes: ["./cluster.json:/cluster.json:ro", "node-1:/data"]
    networks: { nodes: { ipv4_address: 10.77.1.1 } }
  node-2:
    <<: *node
    environment: { KVSTORE_Insecure: "true", KVSTORE_CONFIG: /cluster.json, KVSTORE_NodeId: "2" }
    volumes: ["./cluster.json:/cluster.json:ro", "node-2:/data"]
    networks: { nodes: { ipv4_address: 10.77.1.2 } }
  node-3:
    <<: *node
    environment: { KVSTORE_Insecure: "true", KVSTORE_CONFIG: /cluster.json, KVSTORE_NodeId: "3" }
    volumes: ["./cluster.json:/cluster.json:ro", "node-3:/data"]
    networks: { nodes: { ipv4_address: 10.77.1.3 } }

  prometheus:
    image: prom/prometheus:v3.5.0
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../prometheus/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus
    ports: ["127.0.0.1:9090:9090"]
    networks: { nodes: { ipv4_address: 10.77.1.10 } }

  grafana:
    image: grafana/grafana:12.1.0
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/kvstore/dashboard.json
    volumes:
      - ../grafana/datasource.yaml:/etc/grafana/provisioning/datasources/kvstore.yaml:ro
      - ../grafana/dashboard.json:/etc/kvstore/dashboard.json:ro
    ports: ["127.0.0.1:3000:3000"]
    networks: { nodes: { ipv4_address: 10.77.1.11 } }

volumes: { node-1: , node-2: , node-3: , prometheus: }

networks:
  nodes:
    ipam: { config: [{ subnet: 10.77.1.0/24, gateway: 10.77.1.254 }] }
