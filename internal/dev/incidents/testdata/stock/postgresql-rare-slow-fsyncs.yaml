version: 1
name: postgresql-rare-slow-fsyncs
extends: ./systems/postgresql.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, disk.delay: {on: n1, add: 60ms, percent: 3%}}
