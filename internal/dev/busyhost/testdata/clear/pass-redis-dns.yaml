version: 1
name: pass-redis-dns
target:
  kind: exec
  port: 6379
  client: redis
  groups:
    primary:
      command: redis-server --dir {data} --protected-mode no --repl-diskless-sync-delay 0
    replica:
      after: primary
      command: sh -c 'while sleep 0.2; do getent hosts n1; done & exec redis-server --dir {data} --protected-mode no --replicaof n1 6379'
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, dns.error: {on: replica, name: n1, error: servfail}}
  recovery: 1s
expect:
  - p50 during f1 < 10ms
seed: 1
