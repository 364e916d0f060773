package run

import (
	"slices"
	"strings"
	"testing"
)

func TestSiteSeparatesNodesFromLinksAndKeepsTheirNames(t *testing.T) {
	for _, tt := range []struct{ names, nodes, endpoints, common string }{
		{"", "", "", ""},
		{"n2", "n2", "n2", "n2"},
		{"n2 n1", "n2 n1", "n2 n1", ""},
		{"n2>n1", "", "n2 n1", "n2 n1"},
		{"n1>n2 client>n1", "", "n1 n2 client", "n1"},
		{"n1>n2 n2>n3 n3>n1", "", "n1 n2 n3", ""},
		{"n2 n11>n2", "n2", "n2 n11", "n2"},
	} {
		site := ParseSite(strings.Fields(tt.names))
		check := func(what string, got []string, want string) {
			if !slices.Equal(got, strings.Fields(want)) {
				t.Errorf("%s of %q = %q, want %q", what, tt.names, got, want)
			}
		}
		check("names", site.Names(), tt.names)
		check("nodes", site.Nodes, tt.nodes)
		check("endpoints", site.Endpoints(), tt.endpoints)
		check("common endpoints", site.CommonEndpoints(), tt.common)

		for _, node := range []string{"n1", "n2", "client", ""} {
			if want := slices.Contains(strings.Fields(tt.endpoints), node); site.Touches(node) != want {
				t.Errorf("%q touches %q = %v, want %v", tt.names, node, !want, want)
			}
		}
	}
}
