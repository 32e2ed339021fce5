# Prometheus and Grafana for a Skep cluster. README.md has the three commands that deploy them.

services:
  prometheus:
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.5.0}
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=${PROMETHEUS_RETENTION:-15d}
    # Only root and the host's group skep may open the API socket.
    user: root
    volumes:
      - prometheus:/prometheus
      # Tasks get Skep's read-only API in place of the engine's socket.
      - /var/run/docker.sock:/var/run/docker.sock:ro
    configs:
      - {source: prometheus, target: /etc/prometheus/prometheus.yml}
      - {source: alerts, target: /etc/prometheus/alerts.yml}
    # No port is published, because Prometheus asks for no password.
    networks: [monitoring]
    deploy:
      restart_policy: {condition: any}
      placement:
        constraints: [node.role == manager] # only a manager's API lists nodes and tasks

  grafana:
    image: ${GRAFANA_IMAGE:-grafana/grafana:12.1.0}
    ports: ["${GRAFANA_PORT:-3000}:3000"]
    environment:
      GF_SECURITY_ADMIN_PASSWORD__FILE: /run/secrets/grafana-password
      GF_USERS_ALLOW_SIGN_UP: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/skep.json
      # These settings keep Grafana from contacting other sites.
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: "false"
      GF_ANALYTICS_FEEDBACK_LINKS_ENABLED: "false"
      GF_NEWS_NEWS_FEED_ENABLED: "false"
      GF_PLUGINS_PREINSTALL_DISABLED: "true"
      GF_PLUGINS_PUBLIC_KEY_RETRIEVAL_DISABLED: "true"
      GF_SECURITY_DISABLE_GRAVATAR: "true"
      GF_SNAPSHOTS_EXTERNAL_ENABLED: "false"
    secrets: [grafana-password]
    volumes: ["grafana:/var/lib/grafana"]
    configs:
      - {source: datasource, target: /etc/grafana/provisioning/datasources/skep.yml}
      - {source: dashboards, target: /etc/grafana/provisioning/dashboards/skep.yml}
      - {source: dashboard, target: /etc/grafana/dashboards/skep.json}
    networks: [monitoring]
    deploy:
      restart_policy: {condition: any}

networks:
  monitoring:
    name: monitoring # services of other stacks join it to be scraped

volumes:
  # When its host dies, Prometheus must start elsewhere and raise the alert, even without its history.
  prometheus:
    x-skep: {policy: fresh}
  grafana:
    x-skep: {policy: fresh}

configs:
  prometheus: {file: ./prometheus.yml}
  alerts: {file: ./alerts.yml}
  datasource: {file: ./grafana/datasource.yml}
  dashboards: {file: ./grafana/dashboards.yml}
  dashboard: {file: ./grafana/skep.json}

secrets:
  grafana-password: {external: true}
