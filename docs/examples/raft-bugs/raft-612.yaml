# A leader of hashicorp/raft stops replicating to a follower whose disk has hung
#
# The follower's append times out, so it rejects a pipelined request. The leader stops reading the pipeline's responses,
# and blocks for ever in its next send (hashicorp/raft#612). Heartbeats go on, so no election ends that state.
# raft-612-control.yaml turns the pipeline off.
#
# Build the store first, in this directory of brownout's repository: CGO_ENABLED=0 go build raftd.go
version: 1
name: raft-612
target:
  kind: exec
  nodes: 3
  command: ./raftd --id {name} --ip {ip} --peers {peers <name>=<ip>:7001} --dir {data}
  port: 7000
  client: {http: {get: "/kv/{key}", put: "/kv/{key}"}}
  leader: {http: ":7000/status", field: state}
  position: {http: ":7000/status", field: applied_index}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 1s
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, disk.hang: {on: follower 1}}
  recovery: 5s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
