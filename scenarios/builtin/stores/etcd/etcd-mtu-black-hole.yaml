# etcd stops serving when the path between its members drops large packets
#
# A tunnel has a smaller MTU than the hosts and sends no ICMP, as a comment in kubeadm#1353
# reports. Handshakes and heartbeats pass, but entries of 4 KiB do not, so the run fails.
# It passes once path MTU discovery works: --set 'timeline.faults[0].net.mtu.icmp=true'.
version: 1
name: etcd-mtu-black-hole
target: {kind: etcd, nodes: 3}
workload:
  keys: {count: 20}
  value: 4KiB
  load: {rate: 50/s}
timeline:
  warmup: 1s
  baseline: 2s
  faults:
    - {at: 0s, for: 3s, net.mtu: {from: every pair, size: 1400B}}
  recovery: 5s
expect:
  - linearizable
  - no acknowledged write is lost
  - errors during net.mtu < 5%
  - time_to_recover(net.mtu) < 5s
seed: 42
