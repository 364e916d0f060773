version: 1
name: node-flag-document
extends: ./systems/node.yaml
target:
  setup:
    - {on: app, command: "curl -sf 'n1:8080/flags?[1-200]' > /dev/null"}
workload:
  load: {rate: 25/s}
  requests: [{name: flags, path: /flags}]
timeline:
  actions: [{at: 0s, for: 5s, exec: {on: n1, command: "curl -sf n1:8080/incident"}}]
