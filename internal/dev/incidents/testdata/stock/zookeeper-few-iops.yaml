version: 1
name: zookeeper-few-iops
extends: ./systems/zookeeper.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, disk.iops: {on: n1, op: fsync, limit: 25}}
