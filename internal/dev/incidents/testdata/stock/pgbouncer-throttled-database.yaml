version: 1
name: pgbouncer-throttled-database
extends: ./systems/pgbouncer.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, cpu.quota: {on: n1, of_demand: 70%}}
