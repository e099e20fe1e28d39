global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

alerting:
  alertmanagers:
    - static_configs:
        - targets: ['alertmanager:9093']

scrape_configs:
  - job_name: gossip-price
    static_configs:
      - targets: ['bootstrap:8080', 'node1:8080', 'node2:8080', 'node3:8080', 'node4:8080']
