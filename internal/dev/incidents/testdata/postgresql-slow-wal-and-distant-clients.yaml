version: 1
name: postgresql-slow-wal-and-distant-clients
extends: ./systems/postgresql.yaml
target:
  disk: slowfs
workload:
  command: pgbench -h n1 -U postgres -n -M prepared -f ./systems/count.sql -c 16 -R 30 -T {duration} postgres
timeline:
  faults:
    - {at: 0s, for: 5s, disk.delay: {on: n1, op: fsync, add: 12ms}}
    - {at: 0s, for: 5s, net.delay: {from: n1, to: client, add: 15ms}}
