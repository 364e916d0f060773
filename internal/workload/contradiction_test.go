package workload

import (
	"slices"
	"testing"

	"brownout/internal/history"
)

func TestReplicasAreAskedFirstForTheContradictedKeys(t *testing.T) {
	versions := &versionTracker{keys: map[string]*keyVersions{"k2": {}, "k3": {stale: true}}}
	p := &pool{}
	p.audit = &lossAudit{versions: versions}
	p.watcher = &violationWatcher{reported: &history.Op{Key: "k9"}}

	got := moveToFront([]string{"k1", "k2", "k3"}, p.contradictedKeys())
	if want := []string{"k9", "k3", "k1", "k2"}; !slices.Equal(got, want) {
		t.Errorf("the keys are %v, want %v", got, want)
	}
}
