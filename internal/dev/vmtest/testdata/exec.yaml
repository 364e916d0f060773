# The restart writes the node's file in /tmp a second time, which fs.protected_regular restricts.
version: 1
name: exec
target:
  kind: exec
  nodes: 1
  port: 6379
  client: redis
  start_timeout: 60s
  files:
    tmp/redis.conf: |
      protected-mode no
      appendonly yes
      appendfsync always
      dir {data}
  command: redis-server /tmp/redis.conf
workload: {keys: {count: 5}, load: {rate: 5/s, clients: 8}, timeout: 5s}
timeline:
  warmup: 0s
  baseline: 3s
  faults: [{at: 0s, process.kill: {on: n1, restart: 1s}}]
  recovery: 6s
expect: [linearizable, no acknowledged write is lost]
seed: 42
