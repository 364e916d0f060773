# Debian: apt install mariadb-server galera-4 rsync lsof
# For another build: --set target.env.PATH=DIR/bin --set target.env.WSREP_PROVIDER=DIR/lib/libgalera_smm.so
version: 1
name: galera
description: Three MariaDB Galera nodes, all writable. One is cut off, then all lose power. No write is lost.
target:
  kind: exec
  port: 3306
  client: mysql
  auth: {user: app, password: example-password}
  leaders: many
  start_timeout: 2m
  env: {PATH: /usr/sbin, WSREP_PROVIDER: /usr/lib/galera/libgalera_smm.so}
  files:
    run/my.cnf: |
      [mariadbd]
      datadir = {data}/db
      socket = /run/mysql.sock
      pid-file = /run/mysql.pid
      bind-address = 0.0.0.0
      skip-name-resolve
      binlog_format = ROW
      innodb_autoinc_lock_mode = 2
      innodb_buffer_pool_size = 32M
      innodb_log_file_size = 4M
      innodb_use_native_aio = 0
      innodb_flush_method = fsync
      wsrep_on = ON
      wsrep_cluster_address = gcomm://{peers <ip>}
      wsrep_node_address = {ip}
      wsrep_node_name = {name}
      wsrep_sst_method = rsync
      wsrep_notify_cmd = sh /run/notify.sh
      # A read first waits for all earlier commits of the cluster. With 0, reads are stale.
      wsrep_sync_wait = 1
      wsrep_provider_options = "pc.recovery=false;gcache.size=4M;gmcast.time_wait=PT0.1S;evs.join_retrans_period=PT0.2S;evs.keepalive_period=PT0.5S;evs.suspect_timeout=PT2S;evs.inactive_timeout=PT4S;evs.install_timeout=PT3S"
    # A node does not sync the files of a full copy: see the scenario galera-unsynced-copy.
    run/notify.sh: |
      [ "$2" != joined ] || sync -f {data}
  # A joiner aborts if its donor stops: see the scenario galera-donor-leaves.
  command: sh ./galera-node.sh {others <ip>}
  groups:
    first: # without the schema sys, a full copy has fewer files
      init: >-
        mariadb-install-db --no-defaults --datadir={data}/db --skip-test-db --innodb-log-file-size=4M
        --innodb-use-native-aio=0 --innodb-flush-method=fsync && rm -r {data}/db/sys
    rest: {nodes: 2, init: "mkdir {data}/db"}
  setup:
    - on: first
      command: >-
        mariadb --no-defaults --socket=/run/mysql.sock
        -e "CREATE USER app IDENTIFIED BY 'example-password'; GRANT ALL ON brownout.* TO app"
workload:
  endpoints: any
  kind: txn
  isolation: repeatable read
  mix: {transact: 100%} # see the scenario mariadb-unsynced-read
  load: {rate: 60/s}
timeline:
  baseline: 3s
  faults:
    - {at: 0s, for: 5s, net.partition: {isolate: n3}}
    - {at: 10s, power.loss: {on: all, restart: 500ms}}
  recovery: 5s
expect: [read committed, no acknowledged write is lost]
