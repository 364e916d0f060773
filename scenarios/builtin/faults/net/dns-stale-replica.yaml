# A Redis primary gets a new address, and its replica still resolves the old one
#
# The old address is silent, so each attempt of the replica lasts until repl-timeout. With Redis's
# default of 60s, the replica would stay disconnected long after DNS is current again.
version: 1
name: dns-stale-replica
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
    - {at: 0s, for: 5s, dns.stale: {on: replica}}
    - {at: 500ms, process.restart: {on: primary, down: 500ms, address: new}}
  recovery: 4s
expect:
  - linearizable
  - no acknowledged write is lost
  - time_to_recover(process.restart) < 5s
seed: 1
