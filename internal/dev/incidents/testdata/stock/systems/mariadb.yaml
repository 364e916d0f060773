version: 1
name: mariadb
target:
  kind: exec
  nodes: 1
  port: 3306
  client: mysql
  start_timeout: 2m
  init: mkdir -p {data}/db
  command: >-
    /usr/sbin/mariadbd --no-defaults --datadir={data}/db --socket=/run/m.sock --skip-grant-tables --skip-name-resolve
    --innodb-log-file-size=8M --innodb-use-native-aio=0 --innodb-flush-method=fsync
  ready: {command: "mariadb -S /run/m.sock -e 'select 1'"}
workload: {load: {rate: 100/s, clients: 16}}
timeline: {warmup: 1s, baseline: 4s, recovery: 1s}
