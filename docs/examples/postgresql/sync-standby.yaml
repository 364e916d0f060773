# Debian: apt install postgresql-15. For another build: --set target.env.PATH=DIR/bin
# This scenario has no timeline. It is for: brownout profile sync-standby.yaml
version: 1
name: postgresql
description: Each commit waits until the only standby has flushed it.
target:
  kind: exec
  port: 5432
  client: postgres
  start_timeout: 2m
  env: {PATH: /usr/lib/postgresql/15/bin, PGDATA: "{data}/pg", PGUSER: postgres}
  # Each waiting request needs a connection, so the default of 100 would turn most thresholds into bounds.
  command: postgres -c listen_addresses=* -c recovery_init_sync_method=syncfs -c wal_keep_size=256MB -c max_connections=800
  groups:
    primary:
      init: initdb -U postgres && echo 'host all,replication all all trust' >> {data}/pg/pg_hba.conf
    standby: {after: primary, init: "pg_basebackup -h {primary.ip} -D {data}/pg -R -c fast"}
  setup:
    - {on: primary, command: psql -c "alter system set synchronous_standby_names = '*'" -c "select pg_reload_conf()"}
workload:
  keys: {count: 1000}
  mix: {get: 50%, put: 50%}
