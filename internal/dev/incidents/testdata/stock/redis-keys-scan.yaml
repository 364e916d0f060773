version: 1
name: redis-keys-scan
extends: ./systems/redis.yaml
target:
  setup: [redis-cli debug populate 400000]
timeline:
  actions:
    - at: 0s
      for: 6s
      exec:
        on: n1
        command: |
          timeout 6 redis-cli -r -1 -i 0.1 keys 'session:*' >/dev/null || true
