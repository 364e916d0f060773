version: 1
name: postgresql
target:
  kind: exec
  port: 5432
  start_timeout: 2m
  disk: plain
  nodes: 1
  env: {PATH: "/usr/lib/postgresql/15/bin:/usr/bin", PGDATA: "{data}/pg", PGUSER: postgres}
  init: initdb -U postgres --no-sync && echo 'host all all all trust' >> {data}/pg/pg_hba.conf
  command: postgres -c listen_addresses=* -c autovacuum=off
  ready: {command: pg_isready}
  setup:
    - psql -c 'create table counters as select generate_series(0, 29999) id, 0 hits'
    - psql -c 'alter table counters add primary key (id)' -c 'vacuum analyze' -c checkpoint
timeline: {warmup: 1s, baseline: 4s, recovery: 1s}
