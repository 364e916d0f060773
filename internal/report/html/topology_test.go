package html

import (
	"fmt"
	"slices"
	"strings"
	"testing"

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
			d := layOutTopology(names, faults, map[int]string{0: names[1]})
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
	d := layOutTopology([]string{clientNode, "n1", "n2", "n3"}, []run.Fault{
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
