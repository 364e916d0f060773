version: 1
name: node-quadratic-feed
extends: ./systems/node.yaml
target:
  setup:
    - {on: app, command: "curl -sf 'n1:8080/feed?[1-200]' > /dev/null"}
workload:
  load: {rate: 25/s}
  requests: [{name: feed, path: /feed}]
timeline:
  actions: [{at: 0s, for: 5s, exec: {on: n1, command: "curl -sf n1:8080/incident"}}]
