# The Prometheus data source. Install this file in /etc/grafana/provisioning/datasources.
apiVersion: 1
datasources:
  - { name: Prometheus, type: prometheus, access: proxy, url: "http://10.77.1.10:9090", isDefault: true }
