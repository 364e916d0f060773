version: 1
name: etcd-slow-disks-and-slightly-distant-clients
extends: ./systems/etcd.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, disk.delay: {on: all, add: 30ms}}
    - {at: 0s, for: 6s, net.delay: {from: all, to: client, add: 3ms}}
