# DNS fails on a Redis replica, which cannot reconnect to its primary
#
# An open connection needs no DNS, so nothing happens until the primary restarts. The replica then
# looks up n1 once a second, stays disconnected, and catches up when DNS answers again.
version: 1
name: dns-error-replica
target:
  kind: exec
  port: 6379
  client: redis
  groups:
    primary:
      command: >-
        redis-server --dir {data} --protected-mode no --appendonly yes --repl-diskless-sync-delay 0
        --repl-ping-replica-period 1
    replica:
      after: primary
      command: redis-server --dir {data} --protected-mode no --replicaof n1 6379 --repl-timeout 2
workload: {load: {rate: 100/s}}
timeline:
  warmup: 1s
  baseline: 2s
  faults:
    - {at: 0s, for: 5s, dns.error: {on: replica, name: n1, error: servfail}}
    - {at: 500ms, process.restart: {on: primary, down: 500ms}}
  recovery: 4s
expect:
  - linearizable
  - no acknowledged write is lost
  - time_to_recover(process.restart) < 5s
seed: 1
