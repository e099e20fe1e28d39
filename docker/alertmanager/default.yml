# Used until you create alertmanager.yml from alertmanager.example.yml. It sends no notifications.
route:
  receiver: nobody

receivers:
  - name: nobody
