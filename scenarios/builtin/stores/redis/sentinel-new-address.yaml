# Redis servers return with new IP addresses, and Sentinel keeps sending clients to the old one
#
# Sentinel stores IP addresses. When all pods are rescheduled, it marks every server down and never
# finds one again (helm/charts#19393). The remedy in Redis's documentation is to use host names:
# --set target.groups.sentinel.env.PRIMARY=n1
version: 1
name: sentinel-new-address
target:
  kind: exec
  port: 6379
  client: redis
  groups:
    primary:
      command: redis-server --dir {data} --protected-mode no --appendonly yes --repl-diskless-sync-delay 0
    replica:
      after: primary
      command: redis-server --dir {data} --protected-mode no --replicaof n1 6379
    sentinel:
      replica: false
      after: replica
      port: 26379
      env: {PRIMARY: "{primary.ip}"}
      command: sh /run/start.sh
      files:
        /run/start.sh: |
          cat >{data}/sentinel.conf <<END
          protected-mode no
          sentinel resolve-hostnames yes
          sentinel announce-hostnames yes
          sentinel monitor main $PRIMARY 6379 1
          sentinel down-after-milliseconds main 3000
          END
          exec redis-server {data}/sentinel.conf --sentinel
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 1s
  faults:
    - {at: 0s, for: 1s, process.restart: {on: "n1,n2", address: new}}
  recovery: 4s
checks:
  - name: Sentinel reaches the primary
    command: sh -c 'redis-cli -h n3 -p 26379 info sentinel | grep status=ok'
seed: 1
