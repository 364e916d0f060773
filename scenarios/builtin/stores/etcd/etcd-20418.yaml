# A deposed etcd leader serves a stale read
#
# This is etcd#20418, up to version 3.6.8. Unlike in etcd-stale-read, the partition begins when a
# follower has just completed a ReadIndex request, so its retries and their responses are all still
# on their way to the leader. --set target.config.version=3.6.9 has the fix.
version: 1
name: etcd-20418
extends: etcd-stale-read
timeline:
  faults:
    - {at: 0s, for: 19s, profile: {ramp: 10s}, net.delay: {to: leader, add: 3s}}
    - at: 10s
      when: {on: followers, function: requestCurrentIndex}
      for: 4s
      net.partition: {from: leader, one_way: true}
  recovery: 3s
expect:
  - linearizable
  - no acknowledged write is lost
