version: 1
name: compose
target: {kind: compose, file: ./services.yaml, images: [./images.tar], port: 6379, client: redis, start_timeout: 60s}
workload: {keys: {count: 5}, load: {rate: 5/s, clients: 8}, timeout: 5s}
timeline:
  warmup: 0s
  baseline: 3s
  faults: [{at: 0s, power.loss: {on: db, restart: 1s}}]
  recovery: 8s
expect: [linearizable, no acknowledged write is lost]
seed: 42
