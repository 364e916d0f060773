# A follower of hashicorp/raft without uncommitted entries catches up from a snapshot
extends: ./raft-697.yaml
name: raft-697-control
timeline:
  faults:
    - {at: 0s, for: 17s, net.partition: {isolate: follower 1, plane: peer}}
