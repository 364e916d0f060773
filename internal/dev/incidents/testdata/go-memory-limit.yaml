version: 1
name: go-memory-limit
extends: ./systems/go.yaml
target:
  groups:
    app:
      env: {GOMAXPROCS: "1", GOGC: "200"}
  setup:
    - {on: app, command: "curl -sf 'n1:8080/recommend?[1-20]' > /dev/null"}
workload:
  load: {rate: 60/s}
  requests: [{name: recommend, path: /recommend}]
timeline:
  actions: [{at: 0s, for: 5s, exec: {on: n1, command: "curl -sf n1:8080/incident"}}]
