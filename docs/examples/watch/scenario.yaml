# The watch workload on a small store in Python. With --set target.env.SKIP=50, its watches omit an event.
version: 1
name: watch-example
target:
  kind: exec
  nodes: 1
  command: python3 ./store.py 7000
  port: 7000
  client: python3 ./client.py
  guarantees: {revisions: consecutive, watch: always}
workload:
  kind: watch
  load: {rate: 100/s}
  watchers: 1
  distance: 20
timeline:
  baseline: 2s
