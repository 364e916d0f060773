# etcd's members lose the replies to their version checks
#
# The leader asks each member for its version every 4 s, over HTTP. The members answer, and the connection is
# reset instead. Raft uses the same port, and the clients notice nothing.
version: 1
name: http-lose-reply-version
target: {kind: etcd, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 2s
  baseline: 4s
  faults:
    - at: 0s
      for: 5s
      http.lose_reply: {from: leader, to: followers, port: 2380, path: /version, mode: reset}
  recovery: 5s
expect:
  - errors during f1 = 0
  - linearizable
  - no acknowledged write is lost
  - time_to_recover(f1) < 4s
seed: 1
