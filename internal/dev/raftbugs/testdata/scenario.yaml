# The service as its user would describe it, like the example go-raft.
version: 1
name: raftbugs
target:
  kind: exec
  port: 8080
  command: ./service -name {name} -data {data}
  env: {RAFT_LIBRARY: hashicorp, RAFT_BUG: none}
  client:
    http:
      get: /kv/{key}
      put: {path: "/kv/{key}", rejected: 503}
  leader: {http: ":8080/status", field: state}
  position: {http: ":8080/status", field: applied_index}
  guarantees: {consistency: linearizable, durability: always}
workload:
  keys: {count: 20}
  load: {rate: 100/s}
timeline: {baseline: 1s}
