version: 1
name: python
target:
  kind: exec
  port: 8080
  start_timeout: 2m
  disk: plain
  groups:
    app:
      command: /usr/bin/python3 ./app.py
workload: {kind: http, endpoints: app, timeout: 3s, load: {rate: 40/s, clients: 24}}
timeline: {warmup: 1s, baseline: 4s, recovery: 1s}
