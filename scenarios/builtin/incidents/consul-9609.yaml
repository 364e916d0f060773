# A restarted follower installs one snapshot after another, as in Consul's issue 9609
#
# Sending the snapshot takes about 2 s, and the leader keeps less than 1 s of its log. When the follower has installed a
# snapshot, the entries after it are gone, so it needs the next one (hashicorp/consul#9609). The loop lasts as long as
# the load, and clients notice nothing. consul-9609-fixed keeps more of the log.
version: 1
name: consul-9609
target: {kind: kvserver, nodes: 3, config: {snapshot_threshold: 20, snapshot_interval: 300ms, trailing_logs: 10}}
network: {limit: 8Mbit/s}
workload:
  keys: {count: 2000, preload: true}
  value: 1KiB
  mix: {put: 80%, get: 20%}
  load: {rate: 100/s}
timeline:
  warmup: 1s
  baseline: 2s
  faults:
    - {at: 0s, process.kill: {on: follower 1, restart: 12s}}
  recovery: 20s
expect:
  - linearizable
  - no acknowledged write is lost
  - increase(snapshots_installed) in run > 0
  - increase(snapshots_installed) in run < 3
seed: 1
