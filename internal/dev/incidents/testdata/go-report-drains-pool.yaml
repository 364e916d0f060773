version: 1
name: go-report-drains-pool
extends: ./systems/go.yaml
target:
  groups:
    service:
      replica: false
      command: /usr/bin/python3 ./systems/app.py
  setup:
    - {on: app, command: "curl -sf 'n1:8080/inventory?[1-20]' > /dev/null"}
workload:
  load: {rate: 60/s}
  requests: [{name: inventory, path: /inventory}]
timeline:
  actions: [{at: 0s, for: 5s, exec: {on: n1, command: "curl -sf n1:8080/incident"}}]
