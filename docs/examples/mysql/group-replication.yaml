# Needs the server and the client of MySQL 8.4 or later, which Debian does not package. From conda-forge:
#   sudo micromamba create -p /opt/mysql -c conda-forge mysql-server mysql-client
# For another build: --set target.env.PATH=DIR/bin
version: 1
name: group-replication
description: The primary of a MySQL group crashes, and the other two members elect a new one. No commit is lost.
target:
  kind: exec
  nodes: 3
  port: 3306
  client: mysql
  auth: {user: app, password: example-password}
  start_timeout: 3m
  env: {PATH: /opt/mysql/bin}
  files:
    run/my.cnf: |
      [mysqld]
      datadir = {data}/db
      socket = /run/mysql.sock
      pid-file = /run/mysql.pid
      skip-name-resolve
      loose-mysqlx = OFF
      server_id = {number}
      report_host = {ip}
      gtid_mode = ON
      enforce_gtid_consistency = ON
      # Small buffers, because the three servers share this host.
      innodb_buffer_pool_size = 32M
      innodb_redo_log_capacity = 8M
      innodb_use_native_aio = 0
      innodb_flush_method = fsync
      plugin_load_add = group_replication.so
      # With "loose-", mysqld --initialize accepts these settings although it loads no plugin.
      loose-group_replication_group_name = 8a94f357-aab4-11df-86ab-c80aa9429562
      loose-group_replication_local_address = {ip}:33061
      loose-group_replication_group_seeds = {peers <ip>:33061}
      loose-group_replication_recovery_get_public_key = ON
      # The setup turns this on, so that a member rejoins the group when it restarts.
      loose-group_replication_start_on_boot = OFF
      # The group expels a member after 5 s of silence. By default it waits another 5 s.
      loose-group_replication_member_expel_timeout = 0
      # Only the primary proposes messages, so that a missing secondary does not slow down commits.
      loose-group_replication_paxos_single_leader = ON
      # A new primary applies its backlog before it serves clients.
      loose-group_replication_consistency = BEFORE_ON_PRIMARY_FAILOVER
    # Every member creates the accounts itself, so they must stay out of the binary log.
    run/accounts.sql: |
      SET sql_log_bin = 0;
      CREATE USER app IDENTIFIED BY 'example-password';
      GRANT ALL ON brownout.* TO app;
      CREATE USER recovery IDENTIFIED BY 'recovery-password';
      GRANT REPLICATION SLAVE, CONNECTION_ADMIN ON *.* TO recovery;
    # join.sh ON founds the group, and join.sh OFF joins it.
    run/join.sh: |
      set -e
      sql() { mysql --no-defaults --socket=/run/mysql.sock --user=root -Ne "$1"; }
      sql "CHANGE REPLICATION SOURCE TO SOURCE_USER = 'recovery', SOURCE_PASSWORD = 'recovery-password'
             FOR CHANNEL 'group_replication_recovery';
           SET PERSIST group_replication_start_on_boot = ON;
           SET GLOBAL group_replication_bootstrap_group = $1;
           START GROUP_REPLICATION;
           SET GLOBAL group_replication_bootstrap_group = OFF"
      state="SELECT member_state FROM performance_schema.replication_group_members WHERE member_id = @@server_uuid"
      until [ "$(sql "$state")" = ONLINE ]; do sleep 0.5; done
  init: mysqld --defaults-file=/run/my.cnf --initialize-insecure --init-file=/run/accounts.sql
  command: mysqld --defaults-file=/run/my.cnf
  setup:
    - {on: n1, command: sh /run/join.sh ON}
    - {on: n2, command: sh /run/join.sh OFF}
    - {on: n3, command: sh /run/join.sh OFF}
workload: {kind: txn, isolation: repeatable read, load: {rate: 50/s}}
timeline:
  baseline: 3s
  # The old primary restarts after the group has expelled it, and rejoins as a secondary.
  faults: [{at: 0s, process.kill: {on: leader, restart: 10s}}]
  recovery: 15s
expect: [read committed, no acknowledged write is lost, leader_changes = 1]
