version: 1
name: etcd-slow-disks-in-burst
extends: ./systems/etcd.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, disk.delay: {on: all, add: 10ms}}
  load: [{at: 0s, for: 6s, rate: 4x}]
