# Debian: apt install postgresql patroni python3-etcd etcd-server
# For another build: --set target.env.PATH=DIR/bin
version: 1
name: patroni
description: The primary loses power, and Patroni promotes the synchronous standby. No commit is lost.
target:
  kind: exec
  start_timeout: 3m
  env: {PATH: /usr/lib/postgresql/15/bin}
  groups:
    dcs:
      replica: false
      port: 2379
      command: >-
        etcd --data-dir {data}/etcd --enable-v2
        --listen-client-urls http://{ip}:2379 --advertise-client-urls http://{ip}:2379
    pg:
      nodes: 3
      after: dcs
      port: 5432
      client: postgres
      command: patroni /run/patroni.yaml
      files:
        run/patroni.yaml: |
          scope: example
          name: {name}
          etcd:
            host: {dcs.addr}
          restapi:
            listen: {ip}:8008
            connect_address: {ip}:8008
          bootstrap:
            initdb: [data-checksums]
            dcs:
              ttl: 20
              loop_wait: 1
              retry_timeout: 3
              synchronous_mode: true
              synchronous_mode_strict: true
          postgresql:
            listen: 0.0.0.0:5432
            connect_address: {addr}
            data_dir: {data}/pg
            pgpass: /run/pgpass
            use_pg_rewind: true
            basebackup: [checkpoint: fast]
            pg_hba: [local all all trust, "host all,replication all all trust"]
            parameters:
              recovery_init_sync_method: syncfs
            authentication:
              superuser:
                username: postgres
              replication:
                username: replicator
  setup:
    # Commits wait until Patroni has chosen a synchronous standby.
    - {on: pg, command: "until patronictl -c /run/patroni.yaml list | grep Sync; do sleep 1; done"}
workload: {kind: txn, isolation: repeatable read, load: {rate: 100/s}}
timeline:
  baseline: 3s
  faults: [{at: 0s, power.loss: {on: leader, restart: 25s}}]
  recovery: 15s
expect: [snapshot isolation, no acknowledged write is lost, leader_changes = 1]
