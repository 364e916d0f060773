version: 1
name: go-password-cost
extends: ./systems/go.yaml
target:
  setup:
    - {on: app, command: "curl -sf 'n1:8080/login?[1-20]' > /dev/null"}
workload:
  load: {rate: 25/s}
  requests: [{name: login, path: /login}]
timeline:
  actions: [{at: 0s, for: 5s, exec: {on: n1, command: "curl -sf n1:8080/incident"}}]
