package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/target"
)

func TestScenarioDeterminesEachNodesReplicaSetAndNumberOfLeaders(t *testing.T) {
	for _, tt := range []struct{ target, want string }{
		{`nodes: 2`, "n1//one n2//one"},
		{`nodes: 2, leaders: none`, "n1//none n2//none"},
		{`nodes: 3, leader: "n1,n2"`, "n1//many n2//many n3//many"},
		{`nodes: 2, leader: [n1, n2]`, "n1//many n2//many"},
		{`leader: a, groups: {a: {}, b: {leader: n1}}`, "n1//one n2//one"},
		{`groups: {a: {leader: a}, b: {leader: b}, c: {leader: a}}`, "n1/a/one n2/b/one n3/a/one"},
		{`groups: {a: {}, b: {set: west, leaders: many}, c: {replica: false}}`, "n1/a/one n2/west/many n3//"},
		{`groups: {leaders: {}}, setup: [{on: leaders, command: x}]`, "n1//one"},
		{`nodes: 2, leader: "n1,n3"`, `"n3" is neither a node nor a group`},
		{`nodes: 2, leader: "n1,n2", leaders: one`, "leaders is one, but leader names 2 nodes"},
		{`leader: n1, leaders: none`, "leaders is none, but leader is set"},
		{`groups: {a: {set: b}, b: {set: c}}`, `"b" cannot name a replica set`},
		{`groups: {a: {}, b: {set: c, replica: false}}`, "b is not a replica"},
		{`leader: a, groups: {a: {set: east}, b: {set: west}}`, "a is not in the replica set west"},
		{`groups: {a: {set: s, leader: a}, b: {set: s, leader: b}}`, "n1 and n2 are both the leader"},
	} {
		s, err := Parse(fmt.Appendf(nil, "version: 1\nname: sets\ntimeline: {baseline: 2s}\n"+
			"target: {kind: exec, command: store, port: 1, client: redis, %s}\n", tt.target), "sets.yaml")
		got := fmt.Sprint(err)
		if err == nil {
			for _, n := range s.Target.toPlan().Layout() {
				got += fmt.Sprintf(" %s/%s/%s", n.Name, n.Set, n.Leaders)
			}
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%s:\n got %s\nwant %s", tt.target, got, tt.want)
		}
	}
}

func TestPlannedNodeNamesMatchTheCluster(t *testing.T) {
	p := &plan.Plan{Target: plan.Target{Groups: []plan.Group{
		{Name: "pool", Count: 2},
		{Name: "db-2", Hostname: "db-2", Count: 1},
		{Name: "store", Count: 1, Serves: true},
		{Name: "db", Hostname: "db", Count: 1, Serves: true},
		{Name: "kv", Hostname: "kv", Count: 2, Serves: true},
	}}}
	for _, on := range []string{"n4", "db-3", "db", "kv-3", "kv-3"} {
		p.Fixes = append(p.Fixes, plan.Fix{Kind: plan.MemberAdd, On: on})
	}
	var groups []cluster.Group
	for _, g := range p.Target.Groups {
		groups = append(groups, cluster.Group{Name: g.Name, Hostname: g.Hostname, Count: g.Count})
	}
	target.AddSpares(groups, p)
	var built []string
	for _, n := range cluster.NewNodes("", groups) {
		built = append(built, n.Name())
	}
	want := strings.Fields("n1 n2 db-2 n3 db kv-1 kv-2 n4 db-3 kv-3")
	if planned := p.Layout().Names(); !slices.Equal(planned, want) || !slices.Equal(built, want) {
		t.Errorf("planned %v, built %v; want %v", planned, built, want)
	}
}
