version: 1
name: node
target:
  kind: exec
  port: 8080
  start_timeout: 2m
  disk: plain
  groups:
    app:
      command: >-
        /usr/bin/node --perf-basic-prof --interpreted-frames-native-stack --logfile=/dev/null
        --no-logfile-per-isolate ./app.js
workload: {kind: http, endpoints: app, timeout: 3s, load: {rate: 40/s, clients: 24}}
timeline: {warmup: 1s, baseline: 4s, recovery: 1s}
