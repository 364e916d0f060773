version: 1
name: postgresql-cpu-limit
extends: ./systems/postgresql.yaml
workload:
  command: pgbench -h n1 -U postgres -n -M prepared -f ./systems/report.sql -c 16 -R 50 -T {duration} postgres
timeline:
  faults:
    - {at: 0s, for: 5s, cpu.quota: {on: n1, of_demand: 110%}}
