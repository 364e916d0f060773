package livecluster

import (
	"fmt"
	"strings"
	"testing"
)

// A long-running cluster is preferred to a run in progress, and an ambiguous ID is an error.
func TestRunningClusterIsSelectedByIDUnlessTheIDIsAmbiguous(t *testing.T) {
	for _, tt := range []struct{ clusters, runs, id, want string }{
		{"", "", "", "no run is in progress"},
		{"", "r1", "", "@bo-run-r1"},
		{"c1", "r1 r2", "", "@bo-up-c1"},
		{"c1", "r1 r2", "r2", "@bo-run-r2"},
		{"c1", "r1", "2026-01-02T03-04-05_quickstart_r1", "@bo-run-r1"},
		{"c1 c2", "r1", "", "several clusters are up (c1, c2)"},
		{"", "r1 r2", "r", "several clusters are up (r1, r2)"},
		{"c1", "r1", "x", `no cluster "x" is up; running clusters: c1, r1`},
	} {
		r, inRun, err := selectCluster(strings.Fields(tt.clusters), strings.Fields(tt.runs), tt.id)
		got := fmt.Sprint(err)
		if err == nil {
			got = r.socket
		}
		if !strings.Contains(got, tt.want) || inRun != strings.HasPrefix(tt.want, runSocketPrefix) {
			t.Errorf("%+v: got %s, in a run: %v", tt, got, inRun)
		}
	}
}
