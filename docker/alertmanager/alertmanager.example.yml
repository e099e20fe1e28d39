# Copy this file to alertmanager.yml in this folder, choose a receiver, and fill in its settings. See docs/monitoring.md.
# All settings: https://prometheus.io/docs/alerting/latest/configuration/
route:
  # One of email, slack and webhook. The other receivers are not used.
  receiver: email
  # Sends one notification for an alert, however many nodes raise it.
  group_by: [alertname]

receivers:
  - name: email
    email_configs:
      - to: you@example.com
        from: gossip-price@example.com
        smarthost: smtp.example.com:587
        auth_username: gossip-price@example.com
        auth_password: 'PASSWORD'
        send_resolved: true

  - name: slack
    slack_configs:
      - api_url: https://hooks.slack.com/services/YOUR/WEBHOOK/PATH
        text: "{{ range .Alerts }}{{ .Annotations.summary }}. {{ .Annotations.description }}\n{{ end }}"
        send_resolved: true

  - name: webhook
    webhook_configs:
      # In this URL, localhost would be Alertmanager's own container.
      - url: https://example.com/alerts
