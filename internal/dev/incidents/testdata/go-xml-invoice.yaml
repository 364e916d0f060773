version: 1
name: go-xml-invoice
extends: ./systems/go.yaml
target:
  setup:
    - {on: app, command: "curl -sf 'n1:8080/invoice?[1-20]' > /dev/null"}
workload:
  load: {rate: 25/s}
  requests: [{name: invoice, path: /invoice}]
timeline:
  actions: [{at: 0s, for: 5s, exec: {on: n1, command: "curl -sf n1:8080/incident"}}]
