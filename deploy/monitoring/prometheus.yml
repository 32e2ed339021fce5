global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

# To be notified of alerts, name your Alertmanager:
# alerting:
#   alertmanagers:
#     - static_configs: [{targets: ["alertmanager:9093"]}]

scrape_configs:
  # Every manager. While the cluster has no leader, discovery fails and Prometheus keeps the targets that it knows.
  - job_name: skep
    dockerswarm_sd_configs:
      - {host: "unix:///var/run/docker.sock", role: nodes, refresh_interval: 30s}
    relabel_configs:
      - source_labels: [__meta_dockerswarm_node_manager_address]
        regex: .+
        action: keep
      - source_labels: [__meta_dockerswarm_node_manager_address]
        regex: (.+):\d+
        replacement: $1:4781
        target_label: __address__
      - source_labels: [__meta_dockerswarm_node_hostname]
        target_label: instance

  # Every task of the services that have the label prometheus.io/port and are in the network `monitoring`.
  - job_name: services
    dockerswarm_sd_configs:
      - {host: "unix:///var/run/docker.sock", role: tasks, refresh_interval: 30s}
    relabel_configs:
      - source_labels:
          - __meta_dockerswarm_task_desired_state
          - __meta_dockerswarm_task_state
          - __meta_dockerswarm_network_name
          - __meta_dockerswarm_service_label_prometheus_io_port
        regex: running;running;monitoring;\d+
        action: keep
      - source_labels: [__address__, __meta_dockerswarm_service_label_prometheus_io_port]
        regex: (.+):\d+;(\d+)
        replacement: $1:$2
        target_label: __address__
      - source_labels: [__meta_dockerswarm_service_label_prometheus_io_path]
        regex: (/.*)
        target_label: __metrics_path__
      - source_labels: [__meta_dockerswarm_service_name]
        target_label: service
      - source_labels: [__meta_dockerswarm_service_label_com_docker_stack_namespace]
        target_label: stack
      - source_labels: [__meta_dockerswarm_node_hostname]
        target_label: node
