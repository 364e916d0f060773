package scenarios

import (
	"fmt"
	"strings"
	"testing"
)

const partitionScenario = `version: 1
name: graph
target: %s
workload: {keys: {count: 1}, load: {rate: 1/s}}
timeline:
  baseline: 1s
  faults: [{at: 0s, for: 9s, net.partition: %s}]
expect: [%s]
`

func TestLinkGraphsAreAcceptedInTheirSpellings(t *testing.T) {
	const five = "{nodes: 5}"
	const leaderless = "{kind: exec, nodes: 5, port: 1, command: sleep 9, client: redis, leaders: none}"
	const regions = "{nodes: 5}\nnetwork: {regions: {east: [n1, n2, client], west: [n3, n4, n5]}, " +
		"delays: [{between: [east, west], rtt: 2ms}]}"
	for _, tt := range []struct{ target, fault, want string }{
		{five, "ring", "map[ring:all]"},
		{five, "{graph: chain}", "map[chain:all]"},
		{five, "{shape: single-hub}", "map[hub:one follower]"},
		{leaderless, "{hub: true}", "map[hub:n1]"},
		{five, "{graph: bridge, bridge: leader}", "map[bridge:leader]"},
		{five, "{chain: [follower 1, leader]}", "map[chain:follower 1,leader]"},
		{five, "{graph: split}", "minority | majority map[]"},
		{five, "2|3", "2 | 3 map[]"},
		{five, "{split: 2/3}", "2 | 3 map[]"},
		{five, "{split: [2, 2], bridge: leader}", "2 | 2 map[bridge:leader]"},
		{five, "{cut: [N1-n2, leader > follower 1, [n3, n4]]}", "map[cut:n1 <-> n2, leader -> follower 1, n3 <-> n4]"},
		{five, "{cut: leader of key a -> n1}", "map[cut:leader of shard 0 -> n1]"},
		{regions, "{cut: east -> n3}", "map[cut:n1 -> n3, n2 -> n3]"},
	} {
		s, err := Parse(fmt.Appendf(nil, partitionScenario, tt.target, tt.fault, "majority makes progress"), "x.yaml")
		if err != nil {
			t.Errorf("%s: %v", tt.fault, err)
			continue
		}
		p, err := ResolveBrief(s, 1, "test")
		if err != nil {
			t.Fatalf("%s: %v", tt.fault, err)
		}
		f := p.Faults[0]
		delete(f.Params, "one_way")
		if got := strings.TrimSpace(fmt.Sprint(f.Split, " ", f.Params)); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.fault, got, tt.want)
		}
	}
}

func TestInvalidLinkGraphsAreRejectedWithARemedy(t *testing.T) {
	for _, tt := range []struct {
		nodes                     int
		fault, expect, msg, fixBy string
	}{
		{3, "ring", "", "a ring of 3 nodes cuts no link", "target.nodes to 4"},
		{2, "{hub: n1}", "", "a hub of 2 nodes cuts no link", "target.nodes to 3"},
		{5, "{hub: followers}", "", "leaves fewer than two", "select one node"},
		{5, "{hub: follower 5}", "", "there is no follower 5", "follower 1 to follower 4"},
		{5, "{graph: ring, hub: n1}", "", "hub cannot be combined with ring", "remove one"},
		{5, "{ring: all, one_way: true}", "", "cannot be combined with one_way", "A -> B"},
		{5, "{cut: n1 -> n2, plane: both}", "", "cannot be combined with plane", "client <-> n1"},
		{5, "{cut: n1 -> n2, from: n3}", "", "cannot be combined with from", "remove from"},
		{7, "{graph: 2|3}", "", "needs 5 nodes", `split: "3 | 4"`},
		{5, "{cut: n1}", "", "is not a link", "A <-> B"},
		{5, "{cut: n1 -> n9}", "", "there is no n9", "n1 to n5"},
		{5, "{cut: follower <-> one follower}", "", "the same node at both ends", "follower 1 and follower 2"},
		{5, "{ring: all, port: 80}", "majority stalls", "needs a net.partition without", "f1 net.partition"},
		{5, "ring", "majority stalls during f2", "there is no f2", "f1"},
		{5, "ring", "majority stalls in recovery", "during a partition", "during f1"},
	} {
		target := fmt.Sprintf("{nodes: %d}", tt.nodes)
		_, err := Parse(fmt.Appendf(nil, partitionScenario, target, tt.fault, tt.expect), "x.yaml")
		errs, _ := err.(Errors)
		if len(errs) != 1 || errs[0].Line < 7 || !strings.Contains(errs[0].Msg, tt.msg) ||
			!strings.Contains(errs[0].Msg+errs[0].Hint, tt.fixBy) {
			t.Errorf("%s %s: %v; want %q and %q", tt.fault, tt.expect, err, tt.msg, tt.fixBy)
		}
	}
}

func TestLinkGraphsAreParsedFromTheCommandLine(t *testing.T) {
	for arg, want := range map[string]string{"graph=ring": "all", "cut=[n1->n2,n3-n4]": "n1 -> n2, n3 <-> n4"} {
		f, err := ParseFault("net.partition", []string{arg}, 5, 1, false)
		if got := f.Params.String("ring") + f.Params.String("cut"); err != nil || got != want {
			t.Errorf("%s: %q, %v; want %q", arg, got, err, want)
		}
	}
}
