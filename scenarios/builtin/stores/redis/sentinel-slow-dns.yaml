# Slow DNS puts Redis Sentinel into TILT mode, and it does not replace a dead primary
#
# Sentinel resolves host names in its event loop. A lookup of more than 2s makes it distrust its
# clock and stop acting for 30s (redis/redis#13866). The remedy is to monitor an IP address
# (bitnami/charts#9689): --set target.groups.sentinel.env.PRIMARY=10.77.0.1
# Only the start script of a server then waits for DNS.
version: 1
name: sentinel-slow-dns
target:
  kind: exec
  groups:
    redis:
      nodes: 2
      port: 6379
      client: redis
      command: sh /run/start.sh
      files:
        /run/start.sh: |
          primary=$(redis-cli -h n3 -p 26379 sentinel get-master-addr-by-name main | head -n 1)
          case ${primary:=10.77.0.1} in {name}|{ip}) ;; *) set -- --replicaof "$primary" 6379 ;; esac
          exec redis-server --dir {data} --appendonly yes --protected-mode no --repl-diskless-sync-delay 0 "$@"
    sentinel:
      replica: false
      after: redis
      port: 26379
      env: {PRIMARY: n1}
      command: sh /run/start.sh
      files:
        /run/start.sh: |
          cat >{data}/sentinel.conf <<END
          protected-mode no
          sentinel resolve-hostnames yes
          sentinel announce-hostnames yes
          sentinel monitor main $PRIMARY 6379 1
          sentinel down-after-milliseconds main 1500
          sentinel known-replica main {n2.ip} 6379
          END
          exec redis-server {data}/sentinel.conf --sentinel
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 6s, dns.delay: {on: "n1,n2,n3", add: 2500ms}}
    - {at: 500ms, process.restart: {on: n1, down: 3s}}
  recovery: 2s
checks:
  - name: Sentinel is not in TILT mode
    command: sh -c 'redis-cli -h n3 -p 26379 info sentinel | grep sentinel_tilt:0'
expect:
  - leader_changes in run >= 1
seed: 1
