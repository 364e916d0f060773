version: 1
name: postgresql-slow-executor-in-burst
extends: ./systems/postgresql.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, code.delay: {on: n1, function: "standard_ExecutorStart", add: 8ms}}
  load: [{at: 0s, for: 6s, rate: 4x}]
