# An etcd member that joins from a snapshot drops the writes of users without the root role
#
# In version 3.5.5, a member that restores a snapshot does not load its permissions (etcd#14571). The new member n4
# denies every write of the user app that the other members apply, so the replicas diverge. The run passes with
# --set target.config.version=3.5.6, or with --set target.config.role=root.
version: 1
name: etcd-14571
target:
  kind: etcd
  nodes: 3
  auth: {user: app, password: not-a-secret}
  config: {version: "3.5.5", role: readwrite, snapshot_count: 20, heartbeat: 50ms, election: 500ms}
workload:
  mix: {put: 90%, get: 10%}
  load: {rate: 100/s}
  endpoints: any
timeline:
  baseline: 1s
  actions:
    - {at: 0s, member.add: {}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
  - max(snapshots_installed) in run > 0
seed: 1
