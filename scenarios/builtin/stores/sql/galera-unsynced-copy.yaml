# A Galera node that has just joined loses its database in a power loss
#
# wsrep_sst_rsync (MariaDB 10.11.14) syncs the donor's files, but not the joiner's copy. The joiner
# acknowledges commits while its ibdata1 is only in the page cache. After the power loss,
# --wsrep-recover fails, as it would in the systemd unit. Commits that no other node has are lost.
# The run passes with --set 'timeline.actions=[{at: 0s, exec: {on: joiner, command: sync}}]'.
# It needs Debian's mariadb-server, galera-4, rsync and lsof.
version: 1
name: galera-unsynced-copy
target:
  kind: exec
  port: 3306
  client: mysql
  leaders: many
  start_timeout: 2m
  env: {PATH: /usr/sbin}
  files:
    run/my.cnf: |
      [mariadbd]
      datadir = {data}/db
      socket = /run/mysql.sock
      pid-file = /run/mysql.pid
      skip-name-resolve
      skip-grant-tables
      binlog_format = ROW
      innodb_log_file_size = 4M
      innodb_use_native_aio = 0
      innodb_flush_method = fsync
      wsrep_on = ON
      wsrep_provider = /usr/lib/galera/libgalera_smm.so
      wsrep_provider_options = gcache.size=4M
      wsrep_cluster_address = gcomm://{peers <ip>}
      wsrep_node_address = {ip}
      wsrep_sync_wait = 1
  groups:
    donor:
      init: >-
        mariadb-install-db --no-defaults --datadir={data}/db --skip-test-db --innodb-log-file-size=4M
        --innodb-use-native-aio=0 --innodb-flush-method=fsync
      command: mariadbd --defaults-file=/run/my.cnf --wsrep-new-cluster
    joiner:
      after: donor
      init: mkdir {data}/db
      command:
        - sh
        - -ec
        - |
          [ ! -e {data}/db/ibdata1 ] || mariadbd --defaults-file=/run/my.cnf --wsrep-recover
          exec mariadbd --defaults-file=/run/my.cnf
workload: {endpoints: joiner, load: {rate: 20/s}}
timeline:
  baseline: 1s
  faults:
    - {at: 2s, power.loss: {on: joiner, restart: 200ms}}
  recovery: 3s
expect:
  - no acknowledged write is lost
seed: 1
