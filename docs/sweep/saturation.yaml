# Does the store recover when the load drops again, with and without client retries?
version: 1
name: saturation
network: {limit: 20Mbit/s}
workload:
  load: {rate: 100/s}
  mix: {put: 100%}
  value: 4KiB
  timeout: 200ms
timeline: {warmup: 1s}
seed: 1

vary:
  workload.load.rate: [100/s, 200/s, 400/s, 800/s]
  workload.retries: [0, 3]
stairs: 3s
repeats: 3
