# A restarted etcd member opens its Raft streams late
#
# A member receives Raft messages as the endless reply to a GET request. Only these requests are delayed.
# The member's other requests to the same port are not.
version: 1
name: http-delay-raft-stream
target: {kind: etcd, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 2s
  baseline: 4s
  faults:
    - at: 0s
      for: 5s
      http.delay: {from: n3, to: "n1,n2", port: 2380, path: "/raft/stream/*", add: 1s}
    - {at: 500ms, process.restart: {on: n3, down: 200ms}}
  recovery: 5s
expect:
  - linearizable
  - no acknowledged write is lost
  - time_to_recover(f1) < 4s
seed: 1
