# Delay between the leader and its followers is paid by writes and by reads
#
# A write waits for one follower's answer, and so does a linearizable read, which asks
# a quorum whether the leader still leads. With 20 ms on what the leader sends, both
# pay it in full. Only a read that trusts a lease, or no one, would be faster.
version: 1
name: net-delay-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s, clients: 32}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, net.delay: {from: leader, to: followers, add: 20ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during net.delay > 20ms
  - p50(get) during net.delay > 20ms
  - throughput during net.delay > 80% of baseline
  - errors during net.delay < 1%
  - time_to_recover(net.delay) < 5s
seed: 42
