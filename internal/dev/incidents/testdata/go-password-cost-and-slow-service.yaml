version: 1
name: go-password-cost-and-slow-service
extends: ./systems/go.yaml
target:
  groups:
    service:
      replica: false
      command: >-
        /usr/bin/node --perf-basic-prof --interpreted-frames-native-stack --logfile=/dev/null
        --no-logfile-per-isolate ./systems/app.js
  setup:
    - {on: app, command: "curl -sf 'n1:8080/checkout?[1-20]' > /dev/null"}
workload:
  load: {rate: 25/s}
  requests: [{name: checkout, path: /checkout}]
timeline:
  actions: [{at: 0s, for: 5s, exec: {on: n1, command: "curl -sf n1:8080/incident n2:8080/incident"}}]
