# A deposed leader of hashicorp/raft installs the same snapshot again and again
#
# The isolated leader appends a burst of writes that it cannot commit. The new leader takes a snapshot that ends among
# their indexes. The old leader installs it but keeps its own entries, so it rejects the next append, and is sent the
# snapshot again (hashicorp/raft#697). raft-697-control.yaml isolates a follower, which has no such entries.
#
# It needs curl. Build the store first, in this directory of brownout's repository: CGO_ENABLED=0 go build raftd.go
version: 1
name: raft-697
target:
  kind: exec
  nodes: 3
  command: ./raftd --id {name} --ip {ip} --peers {peers <name>=<ip>:7001}
  port: 7000
  client: {http: {get: "/kv/{key}", put: "/kv/{key}"}}
  leader: {http: ":7000/status", field: state}
  position: {http: ":7000/status", field: applied_index}
  metrics: ":7000/metrics"
network: {delay: 10ms} # slows the loop, which otherwise saturates the CPUs
workload:
  load: {rate: 15/s, clients: 256} # fixed pool: the burst must not wait for new clients
  timeout: 300ms
timeline:
  warmup: 1s
  baseline: 2s
  faults:
    # An append from before the snapshot would repair the log, so the partition outlasts its timeout of 10 s.
    - {at: 0s, for: 17s, net.partition: {isolate: leader, plane: peer}}
  load:
    - {at: 0s, for: 800ms, rate: 500/s}
  actions:
    - {at: 6s, exec: {on: leader, command: "curl -fsS -X POST http://{ip}:7000/compact"}}
  recovery: 10s
expect:
  - linearizable
  - no acknowledged write is lost
  - increase(snapshots_restored_total) in run > 0
seed: 1
