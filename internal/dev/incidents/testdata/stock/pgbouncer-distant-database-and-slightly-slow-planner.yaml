version: 1
name: pgbouncer-distant-database-and-slightly-slow-planner
extends: ./systems/pgbouncer.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, net.delay: {from: n2, to: n1, add: 30ms}}
    - {at: 0s, for: 6s, code.delay: {on: n1, function: "standard_planner", add: 3ms}}
