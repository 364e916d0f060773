# A hashicorp/raft service loses its leader to a partition, and then all of its nodes lose power.
# To see a stale read, add --set target.env.READS=stale. Each node then answers reads from its own copy.
version: 1
name: go-raft
target:
  kind: exec
  port: 8080
  client:
    http:
      get: /kv/{key}
      put: {path: "/kv/{key}", rejected: 503}
  leader: {http: ":8080/status", field: state}
  position: {http: ":8080/status", field: applied_index}
  guarantees: {consistency: linearizable, durability: always}
  groups:
    first:
      command: ./raftkv -http {addr} -raft {ip}:7000 -data {data} -bootstrap
    rest:
      nodes: 2
      after: leader of first  # only a leader can add members
      command: ./raftkv -http {addr} -raft {ip}:7000 -data {data} -join {first.addr}
workload:
  keys: {count: 20}
  load: {rate: 100/s}
timeline:
  baseline: 2s
  faults:
    - {at: 0s, for: 5s, net.partition: {isolate: leader}}
    - {at: 13s, for: 3s, power.loss: {on: all}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - time_to_catch_up(net.partition) < 8s
