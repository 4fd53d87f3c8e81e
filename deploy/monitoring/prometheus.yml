# A Prometheus configuration for one ensemble. See docs/operations/monitoring.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # One job per ensemble. The alert rules select the jobs whose name starts with "rookeeper".
  - job_name: rookeeper
    static_configs:
      - targets: ["zoo1:7000", "zoo2:7000", "zoo3:7000"]
