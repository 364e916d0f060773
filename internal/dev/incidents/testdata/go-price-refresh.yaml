version: 1
name: go-price-refresh
extends: ./systems/go.yaml
target:
  setup:
    - {on: app, command: "curl -sf 'n1:8080/price?[1-20]' > /dev/null"}
workload:
  load: {rate: 80/s}
  requests: [{name: price, path: /price}]
timeline:
  actions: [{at: 0s, for: 5s, exec: {on: n1, command: "curl -sf n1:8080/incident"}}]
