package scenarios

import (
	"strings"
	"testing"
)

// TestDelayBetweenFollowersNeedsTwoFollowers uses a cluster of two nodes, which has only one follower.
func TestDelayBetweenFollowersNeedsTwoFollowers(t *testing.T) {
	for _, words := range []string{"from: followers, to: followers", "from: one follower, to: all but leader"} {
		src := strings.NewReplacer("nodes: 3", "nodes: 2", "disk.delay: {on: leader, op: fsync, add: 20ms}",
			"net.delay: {"+words+", add: 5ms}").Replace(smallScenario)
		if _, err := Parse([]byte(src), "x.yaml"); err == nil ||
			!strings.Contains(err.Error(), "one follower, and no link from it to itself") {
			t.Errorf("%s: %v", words, err)
		}
	}
}

func TestNetworkFaultParametersAreValidated(t *testing.T) {
	for _, tt := range []struct{ fault, err string }{
		{"net.delay: {from: leader, add: 5ms, jitter: 1ms, dist: pareto, corr: 30%, order: keep}", ""},
		{`net.delay: {from: leader, trace: "5ms, 20ms, 1ms"}`, ""},
		{"net.loss: {from: leader, percent: 5%}", ""},
		{"net.loss: {from: leader, percent: 5%, burst: 8}", ""},
		{"net.loss: {from: leader, to_bad: 1%, to_good: 20%, bad: 50%, good: 0.1%}", ""},
		{"net.loss: {from: leader, every: 10, plane: both}", ""},
		{"net.loss: {from: leader, first: 100}", ""},
		{"net.duplicate: {from: leader, percent: 2%}", ""},
		{"net.reorder: {from: leader, percent: 25%, add: 5ms}", ""},
		{"net.corrupt: {from: leader, percent: 10%}", ""},
		{"net.rate: {from: leader, limit: 10Mbit/s, queue_time: 200ms}", ""},
		{"net.delay: {from: leader}", "requires one of add, trace"},
		{`net.delay: {from: leader, add: 5ms, trace: "5ms"}`, "are mutually exclusive"},
		{"net.delay: {from: leader, add: 5ms, provider: frog}", "wire, netem"},
		{"net.partition: {isolate: leader, provider: netem}", "ebpf"},
		{"net.rate: {from: leader, limit: 1Mbit/s, queue: 64KiB, queue_time: 1s}", "are mutually exclusive"},
		{"net.delay: {from: leader, add: 60s}", "could not be verified"},
		{"net.loss: {from: leader}", "requires one of percent"},
		{"net.loss: {from: leader, percent: 101%}", "101%"},
		{"net.loss: {from: leader, percent: 5%, every: 3}", "are mutually exclusive"},
		{"net.loss: {from: leader, to_bad: 5%}", "to_bad requires to_good"},
		{"net.reorder: {from: leader, percent: 25%}", "add"},
		{"net.corrupt: {from: n1, to: n1, percent: 25%}", "no link from n1 to itself"},
		{"net.delay: {from: leader, to: leader, add: 5ms}", "one leader, and no link from it to itself"},
		{"net.delay: {from: client, to: client, add: 5ms}", "no link from client to client"},
		{"net.delay: {from: client, add: 5ms, plane: client}", "no link from client to client"},
		{"net.delay: {from: n1, to: n1, add: 5ms, plane: client}", ""},
		{"net.delay: {from: followers, to: followers, add: 5ms}", ""},
		{"net.delay: {from: one follower, to: one follower, add: 5ms}", ""},
		{"net.duplicate: {from: leader, percent: 0%}", "less than 0.01%"},
		{"net.corrupt: {from: leader, percent: 25%, plane: peers}", "peer, client, both"},
	} {
		t.Run(tt.fault, func(t *testing.T) {
			_, err := Parse([]byte(strings.Replace(smallScenario, "disk.delay: {on: leader, op: fsync, add: 20ms}",
				tt.fault, 1)), "x.yaml")
			if (tt.err == "" && err != nil && !strings.Contains(err.Error(), "during")) ||
				(tt.err != "" && (err == nil || !strings.Contains(err.Error(), tt.err) ||
					!strings.Contains(err.Error(), "x.yaml:11:"))) {
				t.Errorf("%v; want %q", err, tt.err)
			}
		})
	}
}
