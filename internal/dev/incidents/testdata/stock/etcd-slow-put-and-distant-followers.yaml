version: 1
name: etcd-slow-put-and-distant-followers
extends: ./systems/etcd.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, code.delay: {on: all, function: "v3rpc.(*kvServer).Put", add: 10ms}}
    - {at: 0s, for: 6s, net.delay: {from: leader, to: followers, add: 10ms}}
