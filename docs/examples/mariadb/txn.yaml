# Debian: apt install mariadb-server. For another build: --set target.env.PATH=DIR/bin
version: 1
name: mariadb-txn
description: MariaDB's serializable level holds, and its commits survive a power loss.
target:
  kind: exec
  nodes: 1
  port: 3306
  client: mysql
  auth: {user: app, password: example-password}
  start_timeout: 2m
  env: {PATH: /usr/sbin}
  files:
    run/my.cnf: |
      [mariadbd]
      datadir = {data}/db
      socket = /run/mysql.sock
      skip-name-resolve
      innodb_buffer_pool_size = 32M
      innodb_log_file_size = 8M
      innodb_use_native_aio = 0
      innodb_flush_method = fsync
  init: mariadb-install-db --defaults-file=/run/my.cnf --skip-test-db
  command: mariadbd --defaults-file=/run/my.cnf
  setup:
    - on: n1
      command: >-
        mariadb --no-defaults --socket=/run/mysql.sock
        -e "CREATE USER app IDENTIFIED BY 'example-password'; GRANT ALL ON brownout.* TO app"
# No queries: a read-only transaction can see a commit that InnoDB has not synced yet, and that the power loss undoes.
workload: {kind: txn, isolation: serializable, mix: {transact: 100%}, load: {rate: 100/s}}
timeline:
  baseline: 4s
  faults: [{at: 0s, power.loss: {on: n1, restart: 500ms}}]
  recovery: 5s
expect: [serializable, no acknowledged write is lost]
