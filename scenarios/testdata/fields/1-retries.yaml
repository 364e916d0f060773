version: 1
name: fields
network: {profile: wan, limit: 1Gbit/s, delays: [{from: n1, to: n3, delay: 50ms}]}
workload: {retries: 2}
timeline:
  baseline: 5s
  faults: [{at: 0s, for: 60s, cpu.quota: {on: n1, percent: 20%}}]
  load: [{at: 0s, for: 60s, rate: 2x}]
  actions: [{at: 0s, exec: {on: n1, command: sync}}]
  fixes:
    - {at: 30s, limit.raise: {fault: f1, to: 200%}}
    - {at: 30s, collector.set: {gogc: 400}}
    - {at: 30s, codec.set: {codec: json}}
    - {at: 30s, load.thin: {to: 50%}}
checks: [{command: verify}]
