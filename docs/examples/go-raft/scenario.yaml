# A hashicorp/raft service goes through a minute of failovers and power losses.
# To see a stale read, add --set target.env.READS=stale. Each node then answers reads from its own copy.
version: 1
name: go-raft
extends: raft-minute  # the timeline and the expectations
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
