# Without pipelined replication, a follower of hashicorp/raft catches up after its disk has hung
extends: ./raft-612.yaml
name: raft-612-control
target:
  command: ./raftd --id {name} --ip {ip} --peers {peers <name>=<ip>:7001} --dir {data} --in-flight 1
