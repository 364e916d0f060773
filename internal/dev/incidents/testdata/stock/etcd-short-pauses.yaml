version: 1
name: etcd-short-pauses
extends: ./systems/etcd.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, process.pause: {on: leader, length: 50ms, every: 1s}}
