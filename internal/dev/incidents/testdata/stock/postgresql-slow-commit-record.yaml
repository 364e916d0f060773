version: 1
name: postgresql-slow-commit-record
extends: ./systems/postgresql.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, code.delay: {on: n1, function: "XLogFlush", add: 10ms}}
