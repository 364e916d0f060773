package diagnose

import (
	"testing"

	"brownout/internal/run"
)

func TestLeaderIsTakenFromTheRecordOrElseFromTraffic(t *testing.T) {
	traffic := func(sent, received float64) nodeMetrics {
		return nodeMetrics{
			"tcp.peer_sent_bytes": seriesEvery(10, 0, sent), "tcp.peer_received_bytes": seriesEvery(10, 0, received),
		}
	}
	type nodes = map[string]nodeMetrics
	all := nodes{"n1": {}, "n2": {}, "n3": traffic(9, 1)}
	events := run.Leadership{{At: 0, Node: "n2"}, {At: 5, Node: "n1"}, {At: 6, Node: "n2"}}
	noRoles := nodes{"n1": {}, "n3": all["n3"]}
	onlySent := nodes{"n1": {}, "n2": {"tcp.peer_sent_bytes": seriesEvery(10, 0, 9)}}
	proxy := map[string]string{"n3": "proxy"}
	for _, tt := range []struct {
		name string
		o    Observations
		want string
	}{
		{"the last event up to the middle", Observations{nodes: noRoles, leaders: events}, "n1"},
		{"a black box has only traffic", Observations{nodes: all, leaders: events, blackbox: true}, "n3"},
		{"the largest net sender", Observations{nodes: nodes{"n1": traffic(9, 1), "n2": traffic(20, 18)}}, "n1"},
		{"no net sender", Observations{nodes: nodes{"n1": traffic(5, 5), "n2": traffic(1, 9)}}, ""},
		{"a single node", Observations{nodes: nodes{"n1": traffic(9, 1)}}, ""},
		{"received bytes are unknown", Observations{nodes: onlySent}, ""},
		{"a proxy never leads", Observations{nodes: all, blackbox: true, nonReplicaGroups: proxy}, ""},
	} {
		assertEqual(t, tt.name, tt.o.leaderIn(run.Span{Start: 0, End: 10}), tt.want)
	}
}

func TestRecordOfLeadershipIsIgnoredInBlackBoxMode(t *testing.T) {
	o := &Observations{leaders: run.Leadership{{Node: "n1"}, {Node: "n2", Shard: 1}}}
	roles := func(names ...string) (out []string) {
		for _, name := range names {
			out = append(out, o.role(name, run.Span{Start: 0, End: 10}))
		}
		return out
	}
	assertEqual(t, "nodes", roles("n1", "n2", "n3", "n4"), []string{roleLeader, roleLeader, roleFollower, roleFollower})
	assertEqual(t, "not nodes", roles("", hostNode, clientEnd, cacheNode), []string{"", "", "", ""})
	o.blackbox = true
	assertEqual(t, "black box", roles("n1", "n3"), []string{"", ""})
}

func TestLeadersOfMultiLeaderClusterAreRecognizedFromEventLog(t *testing.T) {
	event := func(at int64, node string, d run.LeaderData, nodes ...string) run.Event {
		return run.Event{T: at, Type: run.LeaderChanged, Node: node, Nodes: nodes, Data: run.Pack(d)}
	}
	plain := run.LeaderData{}
	shard := run.LeaderData{Shard: new(1)}
	for _, tt := range []struct {
		name     string
		events   []run.Event
		blackbox bool
		want     bool
	}{
		{"the only leader", []run.Event{event(0, "n1", plain)}, false, true},
		{"leads a replica set", []run.Event{event(0, "n1", run.LeaderData{Set: "east"})}, false, true},
		{"leads a shard from the middle of the span", []run.Event{event(5, "n1", shard)}, false, true},
		{"leads a shard only later", []run.Event{event(6, "n1", shard)}, false, false},
		{"leads a shard of a black box", []run.Event{event(0, "n1", shard)}, true, false},
		{"lost its shard", []run.Event{event(0, "n1", shard), event(1, "n2", shard)}, false, false},
		{"is in the list of leaders", []run.Event{event(0, "n2", plain, "n2", "n1")}, false, true},
		{"was never in the list", []run.Event{event(0, "n2", plain, "n2", "n3")}, false, false},
		{"left the list", []run.Event{event(0, "n2", plain, "n2", "n1"), event(1, "n2", plain, "n2")}, false, true},
	} {
		o := &Observations{leaders: run.LeadershipOf(tt.events), blackbox: tt.blackbox}
		assertEqual(t, tt.name, o.leadsAnyShard("n1", run.Span{Start: 0, End: 10}), tt.want)
	}
}
