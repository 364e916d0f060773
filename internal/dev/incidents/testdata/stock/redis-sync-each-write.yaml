version: 1
name: redis-sync-each-write
extends: ./systems/redis.yaml
target:
  command: redis-server --dir {data} --protected-mode no --save "" --appendonly yes --appendfsync no
  resources: {disk: {latency: 5ms}}
timeline:
  actions:
    - at: 0s
      for: 6s
      exec:
        on: n1
        command: |
          redis-cli config set appendfsync always; sleep 6; redis-cli config set appendfsync no
