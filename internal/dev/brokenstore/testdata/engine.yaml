# The storage engine under the default load. Choose a bug with --set target.env.BUG=NAME.
version: 1
name: engine
target:
  kind: exec
  nodes: 1
  port: 7000
  command: ./brokenstore engine {ip}:7000 {data}
  client: ./brokenstore client
  env: {BUG: none}
  guarantees: {durability: always, consistency: linearizable}
workload: {kind: kv}
