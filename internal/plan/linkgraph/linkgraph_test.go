package linkgraph

import (
	"slices"
	"strings"
	"testing"
)

func TestNamedGraphsAndTheirConnectedMajorities(t *testing.T) {
	five := strings.Fields("a b c d e")
	seven := strings.Fields("a b c d e f g")
	three := five[:3]
	for _, tt := range []struct {
		name          string
		graph         Graph
		cut, majority string // cut is "" if it is too long to list
	}{
		{"hub", Hub(five, []string{"b"}), "a <-> c, a <-> d, a <-> e, c <-> d, c <-> e, d <-> e", "a b c d e"},
		{"ring", Ring(five), "a <-> c, a <-> d, b <-> d, b <-> e, c <-> e", "a b c d e"},
		{"chain", Chain(five), "a <-> c, a <-> d, a <-> e, b <-> d, b <-> e, c <-> e", "a b c d e"},
		{"no node of a ring of seven reaches a majority", Ring(seven), "", ""},
		{"half is no majority", Graph{five[:4], Hub(five[:4], nil).Cut[1:]}, "", ""},
		{"a node that only receives", Graph{three, []Link{{"a", "b"}, {"a", "c"}}}, "a -> b, a -> c", "b c"},
		{"a one-way cycle", Graph{three, []Link{{"a", "b"}, {"b", "c"}, {"c", "a"}}}, "a -> b, c -> a, b -> c", ""},
		{"two pairs", Graph{five[:4], []Link{{"a", "c"}, {"a", "d"}, {"b", "c"}, {"b", "d"}}}, "", ""},
	} {
		if got := tt.graph.String(); tt.cut != "" && got != tt.cut {
			t.Errorf("%s: cuts %s, want %s", tt.name, got, tt.cut)
		}
		if got := strings.Join(tt.graph.ConnectedMajority(), " "); got != tt.majority {
			t.Errorf("%s: majority %q, want %q", tt.name, got, tt.majority)
		}
	}
}

// Renaming the nodes of the graphs must yield each of the 63 graphs that cut a link, and each from only one graph.
func TestGraphsOfThreeAreCompleteAndDistinct(t *testing.T) {
	for _, tt := range []struct {
		firstIsSpecial bool
		renamings      string
		want           int
	}{
		{true, "abc acb", 35},
		{false, "abc acb bac bca cab cba", 15},
	} {
		graphs := OfThree([3]string{"a", "b", "c"}, tt.firstIsSpecial)
		origins := map[string]int{}
		for i, g := range graphs {
			for _, names := range strings.Fields(tt.renamings) {
				renamed := Graph{Nodes: g.Nodes}
				rename := func(node string) string { return string(names[slices.Index(g.Nodes, node)]) }
				for _, l := range g.Cut {
					renamed.Cut = append(renamed.Cut, Link{rename(l.From), rename(l.To)})
				}
				if other, ok := origins[renamed.String()]; ok && other != i {
					t.Errorf("%s and %s are symmetric", g, graphs[other])
				}
				origins[renamed.String()] = i
			}
		}
		if len(graphs) != tt.want || len(origins) != 63 {
			t.Errorf("%d graphs stand for %d, want %d for 63", len(graphs), len(origins), tt.want)
		}
	}
}
