version: 1
name: etcd-slow-range
extends: ./systems/etcd.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, code.delay: {on: all, function: "v3rpc.(*kvServer).Range", add: 8ms}}
