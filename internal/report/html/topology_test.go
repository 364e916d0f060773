package html

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/run"
)

func TestTopologyDiagramsHaveNoOverlappingLabels(t *testing.T) {
	for _, prefix := range []string{"n", "a-very-long-group-name"} {
		names := []string{clientNode}
		var faults []run.Fault
		for n := 1; n <= 25; n++ {
			name := fmt.Sprint(prefix, n)
			faults = append(faults, run.Fault{ID: fmt.Sprint("f", n), Nodes: []string{name, name + ">" + names[n/2]}})
			names = append(names, name)
			d := layOutTopology(names, nil, faults, map[int]string{0: names[1]})
			boxes := d.Tags
			for _, b := range d.Boxes {
				boxes = append(boxes, b.labelBox)
			}
			for i, b := range boxes {
				outside := b.Left() < 0 || b.Top() < 0 || b.Left()+b.W > d.Width || b.Top()+b.H > d.Height
				if outside || slices.ContainsFunc(boxes[:i], func(o labelBox) bool { return b.overlaps(o, 0) }) {
					t.Errorf("%d nodes: %+v overlaps another label or leaves the diagram", n, b)
				}
			}
			if len(d.Links) != n || d.Boxes[n].Faults != faults[n-1].ID {
				t.Errorf("%d nodes: %d faulty links, and %q on the last node", n, len(d.Links), d.Boxes[n].Faults)
			}
		}
	}
}

func TestTopologyDiagramShowsFaultyLinkDirectionsAndLeader(t *testing.T) {
	d := layOutTopology([]string{clientNode, "n1", "n2", "n3"}, nil, []run.Fault{
		{ID: "f1", Nodes: []string{"n1>n2", "n2>n1"}},
		{ID: "f2", Nodes: []string{"n3>n1", "n3"}},
	}, map[int]string{0: "n2"})
	if len(d.Links) != 2 || !d.Links[0].Both || d.Links[1].Both || d.Links[1].from != 3 || len(d.Tags) != 2 {
		t.Errorf("links %+v with labels %+v", d.Links, d.Tags)
	}
	if d.Boxes[2].Text != "★n2" || d.Boxes[1].Faults != "" || d.Boxes[3].Faults != "f2" {
		t.Errorf("nodes %+v", d.Boxes)
	}
}

// TestFaultyNodesAreNamedIfFewAndCountedIfMany checks that a few nodes or links are listed by name, and that many are
// only counted.
func TestFaultyNodesAreNamedIfFewAndCountedIfMany(t *testing.T) {
	for nodes, want := range map[string]string{
		"":                        "",
		"n1 n2 n3":                "on n1, n2, n3",
		"n1 n2 n3 n4 n5":          "on 5 nodes",
		"n1>n2":                   "on n1→n2",
		"n1>n3 n3>n1 n2>n3 n3>n2": "on 4 links of n3",
		"n1>n2 n2>n3 n3>n1":       "on 3 links",
	} {
		if got := describeLocation(strings.Fields(nodes)); got != want {
			t.Errorf("%s: %q, want %q", nodes, got, want)
		}
	}
}

func TestTopologyLinksClientsOnlyToNodesThatTheyCall(t *testing.T) {
	clientsCall := func(node string) run.Result {
		graph := &run.CallGraph{Edges: []run.CallEdge{{From: clientNode, To: node}, {From: node, To: "db"}}}
		return run.Result{Diagnosis: run.Diagnosis{Graph: graph}}
	}
	events := []run.Event{{Type: run.NonReplica, Node: "db"}, {Type: run.NonReplica, Node: "lb", Group: "proxy"}}
	names := []string{clientNode, "n1", "n2", "db", "lb"}
	for _, tt := range []struct {
		name, endpoints string
		result          run.Result
		backends        []string
	}{
		{"the load goes to the replicas", "leader", run.Result{}, []string{"db", "lb"}},
		{"the load goes to a group", "proxy", run.Result{}, []string{"db"}},
		{"clients call one replica", "", clientsCall("n1"), []string{"db", "lb"}},
		{"clients call only a proxy", "", clientsCall("lb"), []string{"n1", "n2", "db"}},
		{"a load tool was not traced", "", run.Result{Load: run.Load{Tool: &run.Tool{}}}, nil},
	} {
		planFile := fmt.Appendf(nil, `{"load": {"endpoints": %q}}`, tt.endpoints)
		r := runData{fsys: fstest.MapFS{run.PlanFile: {Data: planFile}}, result: tt.result, events: events}
		got := r.backends(names[1:])
		links := strings.Count(layOutTopology(names, got, nil, nil).Mesh, "M")
		if !slices.Equal(got, tt.backends) || links != 10-len(tt.backends) {
			t.Errorf("%s: backends %v and %d links, want %v", tt.name, got, links, tt.backends)
		}
	}
}
