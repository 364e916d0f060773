version: 1
name: etcd-slow-log-save
extends: ./systems/etcd.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, code.delay: {on: all, function: "wal.(*WAL).Save", add: 5ms}}
