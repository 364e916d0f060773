package nemesis

import (
	"errors"
	"strings"
	"testing"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/plan/linkgraph"
	"brownout/internal/seed"
)

// resolveGraph returns the links that a partition cuts, in the syntax of a list of cut links.
func resolveGraph(t *testing.T, f plan.Fault, st []cluster.Status, s uint64) string {
	t.Helper()
	f.Kind = plan.Partition
	site, err := resolveSite(f, st, seed.Stream(s, "test"))
	if err != nil {
		message, _, _ := strings.Cut(errors.Unwrap(err).Error(), ";")
		return message
	}
	var g linkgraph.Graph
	for _, node := range st {
		g.Nodes = append(g.Nodes, node.Node)
	}
	for _, l := range site.Links {
		g.Cut = append(g.Cut, linkgraph.Link(l))
	}
	return strings.ReplaceAll(g.String(), " <-> ", "")
}

func TestLinkGraphsResolveToLinks(t *testing.T) {
	st := append(fiveNodeStatuses(), cluster.Status{Node: "proxy", Group: "proxy", Auxiliary: true})
	st[0].Err = errors.New("no reply") // a follower keeps its number while it does not respond
	for _, tt := range []struct {
		params plan.Params
		want   string
	}{
		{plan.Params{"hub": "leader"}, "n1n3, n1n4, n1n5, n3n4, n3n5, n4n5"},
		{plan.Params{"hub": "follower 1", "cut": "leader <-> follower 1"}, "n1n2, n2n3, n2n4, n2n5, n3n4, n3n5, n4n5"},
		{plan.Params{"ring": "all"}, "n1n3, n1n4, n2n4, n2n5, n3n5"},
		{plan.Params{"chain": "n5,leader"}, "n1n4, n1n5, n2n3, n2n4, n3n5, n4n5"}, // n5, n2, n1, n3, n4
		{plan.Params{"cut": "leader -> follower 2, follower 4 <-> proxy"}, "n2 -> n3, n5proxy"},
		{plan.Params{"cut": "others -> n5"}, "n1 -> n5, n2 -> n5, n3 -> n5, n4 -> n5, proxy -> n5"},
		{plan.Params{"cut": "leader <-> n2"}, "both ends are the same node"},
	} {
		if got := resolveGraph(t, plan.Fault{Params: tt.params}, st, 1); got != tt.want {
			t.Errorf("%v cuts %s, want %s", tt.params, got, tt.want)
		}
	}
}

// A random term must be the same node wherever a fault names it, and a split must have the requested sizes.
func TestRandomChoicesKeepTheShapeOfAGraph(t *testing.T) {
	for _, tt := range []struct {
		fault plan.Fault
		pairs int
	}{
		{plan.Fault{Params: plan.Params{"bridge": "one follower"}}, 2 * 2},
		{plan.Fault{Split: "2 | 3"}, 2 * 3},
		{plan.Fault{Split: "leader | 2 | 2"}, 4 + 2*2},
		{plan.Fault{Params: plan.Params{"cut": "leader -> one follower, follower -> leader"}}, 1},
		{plan.Fault{Params: plan.Params{"hub": "one follower", "cut": "one follower <-> others"}}, 10},
	} {
		seen := map[string]bool{}
		for s := range uint64(20) {
			got := resolveGraph(t, tt.fault, fiveNodeStatuses(), s)
			if strings.Count(got, ",")+1 != tt.pairs {
				t.Fatalf("%+v with seed %d cuts %s, want %d pairs", tt.fault, s, got, tt.pairs)
			}
			seen[got] = true
		}
		if len(seen) == 1 && tt.pairs < 10 {
			t.Errorf("%+v: every seed selects the same nodes", tt.fault)
		}
	}
}
