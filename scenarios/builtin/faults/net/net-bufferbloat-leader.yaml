# Bufferbloat turns a saturated link into a high-latency link
#
# The leader's outgoing links carry 10 Mbit/s behind a 300 ms queue, like a cheap router.
# Bulk flows keep the queue full, because TCP slows down only on packet loss. The leader
# sends few entries, but each waits behind the whole queue.
version: 1
name: net-bufferbloat-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 40/s}
  timeout: 2s
timeline:
  warmup: 2s
  baseline: 5s
  faults:
    - {at: 0s, for: 10s, net.rate: {from: leader, to: followers, limit: 10Mbit/s, queue_time: 300ms}}
    - {at: 2s, for: 7s, net.flood: {from: leader, to: followers, limit: 20Mbit/s, udp: 0%}}
  recovery: 7s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during net.flood > 100ms
  - p50(put) during net.flood > 5x baseline
  - time_to_recover(net.flood) < 5s
seed: 42
