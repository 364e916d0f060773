version: 1
name: postgresql
target:
  kind: exec
  nodes: 1
  port: 5432
  client: postgres
  start_timeout: 1m
  env: {PATH: "/usr/lib/postgresql/15/bin:/usr/sbin:/usr/bin", PGDATA: "{data}/pg", PGUSER: postgres}
  init: initdb -U postgres --no-sync && echo 'host all all all trust' >> {data}/pg/pg_hba.conf
  command: postgres -c listen_addresses=*
  ready: {command: pg_isready}
workload: {load: {rate: 100/s, clients: 16}}
timeline: {warmup: 1s, baseline: 4s, recovery: 1s}
