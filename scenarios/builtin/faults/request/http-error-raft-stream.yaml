# A restarted etcd member cannot open its Raft streams
#
# A member receives Raft messages as the endless reply to a GET request. These requests now get 503, so the
# other members send each message as a POST request instead.
version: 1
name: http-error-raft-stream
target: {kind: etcd, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 2s
  baseline: 4s
  faults:
    - at: 0s
      for: 5s
      http.error: {from: n3, to: "n1,n2", port: 2380, path: "/raft/stream/*", status: 503}
    - {at: 500ms, process.restart: {on: n3, down: 200ms}}
  recovery: 5s
expect:
  - linearizable
  - no acknowledged write is lost
  - time_to_recover(f1) < 4s
seed: 1
