# The leader fails with writes in flight that its followers have stored.
version: 1
name: slow-links
extends: ../scenario.yaml
workload: {endpoints: any, timeout: 4s}
timeline:
  faults:
    - {at: 0s, for: 13s, net.delay: {from: all, add: 50ms}}
    - {at: 1s, for: 3s, net.partition: {to: leader, one_way: true}}
    - {at: 5s, process.pause: {on: leader, length: 3s}}
    - {at: 9s, for: 3s, net.partition: {isolate: leader, plane: peer}}
  recovery: 2s
