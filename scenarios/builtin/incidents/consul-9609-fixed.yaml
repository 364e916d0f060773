# A follower catches up from one snapshot if the leader's log outlasts the transfer
#
# This is consul-9609 with Consul's remedy, a higher raft_trailing_logs. The leader keeps about 5 s of its log. The
# follower still needs a snapshot after its 12 s away, but then finds the entries that follow it.
extends: consul-9609
name: consul-9609-fixed
target: {config: {trailing_logs: 400}}
