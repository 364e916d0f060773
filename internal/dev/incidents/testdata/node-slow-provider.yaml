version: 1
name: node-slow-provider
extends: ./systems/node.yaml
target:
  groups:
    service:
      replica: false
      command: /usr/bin/python3 ./systems/app.py
  setup:
    - {on: app, command: "curl -sf 'n1:8080/pay?[1-200]' > /dev/null"}
workload:
  load: {rate: 50/s}
  requests: [{name: pay, path: /pay}]
timeline:
  actions: [{at: 0s, for: 5s, exec: {on: n2, command: "curl -sf n2:8080/incident"}}]
