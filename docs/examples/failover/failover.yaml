version: 1
name: failover
description: The leader is killed, paused and isolated from its peers.
workload: {load: {rate: 100/s}, mix: {put: 100%}, timeout: 1s}
timeline:
  baseline: 1s
  faults:
    - {at: 0s, for: 4500ms, process.kill: {on: leader}}
    - {at: 7500ms, for: 4500ms, process.pause: {on: leader}}
    # This comes last, because TCP needs seconds to recover. Until then, another failover would lack a voter.
    - {at: 14s, for: 4500ms, net.partition: {isolate: leader}}
  recovery: 500ms
