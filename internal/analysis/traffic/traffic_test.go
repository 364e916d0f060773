package traffic

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// receivers parses links such as "n1>n2 n1>n3".
func receivers(links string) map[string][]string {
	bySender := map[string][]string{}
	for _, l := range run.ParseSite(strings.Fields(links)).Links {
		bySender[l.From] = append(bySender[l.From], l.To)
	}
	return bySender
}

func TestReplicasAreSplitUnlessAPathOfTrafficJoinsThem(t *testing.T) {
	const (
		one, none = selector.OneLeader, selector.NoLeader
		apart     = "[the replicas n1, n2, n3 exchanged no data]"
		joined    = "[]"
		proxied   = "client>aux aux>n1 aux>n2 aux>n3"
	)
	for _, tt := range []struct {
		name            string
		leaders         selector.Leadership
		sent, connected string
		want            string
	}{
		{"only the clients reach them", none, "client>n1 client>n2 client>n3", "", apart},
		{"connections without data", one, "", "n2>n1 n3>n1", apart},
		{"one never joined", one, "n2>n3", "", "[n1 exchanged no data with the replicas n2, n3]"},
		{"followers of one leader", one, "n3>n1 n3>n2", "", joined},
		{"a leader that calls its followers", one, "client>n3 n3>n1 n3>n2", "n3>n1 n3>n2", joined},
		{"a coordinator", one, "n1>aux n2>aux n3>aux", "", joined},
		{"a new member leads", one, "new>n1 new>n2 new>n3", "", joined},
		{"a load balancer", one, proxied, proxied, apart},
		{"a proxy that the replicas call too", one, proxied, "n1>aux", joined},
		{"a proxy that writes to each replica", none, proxied, proxied, joined},
	} {
		g := Graph{TrafficData: run.TrafficData{SentTo: receivers(tt.sent), ConnectedTo: receivers(tt.connected)}}
		g.Target.Groups = []plan.Group{
			{Name: "arbiter", Serves: true, Program: &plan.Program{Position: plan.Position{None: true}}},
			{Name: "delayed", Serves: true, Program: &plan.Program{Position: plan.Position{Metric: "m", Delay: 1}}},
		}
		g.Nodes = plan.Layout{
			{Name: "n1", Serves: true, Leaders: tt.leaders},
			{Name: "n2", Serves: true, Leaders: tt.leaders},
			{Name: "n3", Serves: true, Leaders: tt.leaders},
			{Name: "aux"},
			{Name: "arbiter", Group: "arbiter", Serves: true},
			{Name: "delayed", Group: "delayed", Serves: true},
			{Name: "other", Serves: true, Set: "west"},
			{Name: "new", Serves: true, Spare: true},
		}
		if got := fmt.Sprint(g.Splits()); got != tt.want {
			t.Errorf("%s: splits = %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestObserverJoinsReplicasOnlyIfTheirPositionsAreChecked(t *testing.T) {
	const scrapes = "aux>n1 aux>n2"
	for _, tt := range []struct {
		name, connected string
		position        plan.Position
		splits          int
	}{
		{"a scraper", scrapes, plan.Position{}, 1},
		{"a replicator with positions", scrapes, plan.Position{Metric: "m"}, 0},
		{"positions are turned off", scrapes, plan.Position{None: true}, 1},
		{"a broker", scrapes + " n1>aux", plan.Position{}, 0},
		{"a relay without TCP", "", plan.Position{}, 0},
	} {
		g := Graph{TrafficData: run.TrafficData{SentTo: receivers(scrapes), ConnectedTo: receivers(tt.connected)}}
		g.Target.Groups = []plan.Group{{Name: "db", Serves: true, Program: &plan.Program{Position: tt.position}}}
		g.Nodes = plan.Layout{{Name: "n1", Serves: true}, {Name: "n2", Group: "db", Serves: true}, {Name: "aux"}}
		if got := g.Splits(); len(got) != tt.splits {
			t.Errorf("%s: splits = %v, want %d", tt.name, got, tt.splits)
		}
	}
}
