version: 1
name: python-cycle-collector
extends: ./systems/python.yaml
target:
  setup:
    - {on: app, command: "curl -sf 'n1:8080/profile?[1-20]' > /dev/null"}
workload:
  load: {rate: 50/s}
  requests: [{name: profile, path: /profile}]
timeline:
  actions: [{at: 0s, for: 5s, exec: {on: n1, command: "curl -sf n1:8080/incident"}}]
