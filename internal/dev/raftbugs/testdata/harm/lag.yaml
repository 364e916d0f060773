# A follower needs a snapshot, and restarts soon after it has got one.
version: 1
name: lag
extends: ../scenario.yaml
workload: {endpoints: any}
timeline:
  faults:
    - {at: 0s, for: 9s, net.delay: {from: all, add: 10ms}}
    - {at: 0s, for: 7s, net.partition: {isolate: n3, plane: peer}}
    - {at: 7800ms, process.kill: {on: n3, restart: 300ms}}
  recovery: 2s
