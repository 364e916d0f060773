# Connection resets cost a reconnect but no write
#
# Every TCP connection between the leader and its followers is reset twice per second, as by
# a restarting firewall. Raft resends on a new connection. Writes in flight wait a round
# trip or two; none may be lost, and no election is needed.
version: 1
name: net-reset-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, net.reset: {from: leader, to: followers, every: 500ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during net.reset > 80% of baseline
  - errors during net.reset < 5%
  - time_to_recover(net.reset) < 5s
seed: 42
