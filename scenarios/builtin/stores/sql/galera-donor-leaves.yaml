# A joining Galera node aborts when its donor shuts down
#
# group_check_donor (Galera 26.4.23, gcs/src/gcs_group.cpp) aborts a joiner whose donor has left,
# although a third node could take over. This is deliberate, and the systemd unit restarts the node.
# In a rolling restart, wait until every node is Synced before you stop the next one.
# The run passes with --set 'timeline.faults[1].when.log=Synchronized with group',
# or with --set target.restart=on-failure.
# It needs Debian's mariadb-server, galera-4, rsync and lsof.
version: 1
name: galera-donor-leaves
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
      wsrep_node_name = {name}
      wsrep_sst_donor = n1,
      wsrep_sync_wait = 1
  groups:
    donor:
      init: >-
        mariadb-install-db --no-defaults --datadir={data}/db --skip-test-db --innodb-log-file-size=4M
        --innodb-use-native-aio=0 --innodb-flush-method=fsync
      command: mariadbd --defaults-file=/run/my.cnf --wsrep-new-cluster
    rest:
      nodes: 2
      after: donor
      init: mkdir {data}/db
      command: mariadbd --defaults-file=/run/my.cnf
workload: {endpoints: n2, load: {rate: 20/s}}
timeline:
  baseline: 1s
  faults:
    - {at: 0s, process.term: {on: n3, restart: 200ms}}
    - {when: {on: n3, log: 'State transfer to .*n3. complete'}, process.term: {on: n1, restart: never}}
  recovery: 3s
expect:
  - no acknowledged write is lost
seed: 1
