version: 1
name: redis-slow-set
extends: ./systems/redis.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, code.delay: {on: n1, function: "setCommand", add: 4ms}}
