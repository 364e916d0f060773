package catalog

import (
	"slices"
	"testing"

	"brownout/internal/history"
)

// TestReadsOfAllWorkloads ties the names in [history.Kind.IsRead] to the table.
func TestReadsOfAllWorkloads(t *testing.T) {
	writes := []history.Kind{
		history.Put, history.CAS, history.Append, history.Delete, Txn, Compact, Acquire, Renew, Release, Publish, Delivery,
	}
	for _, op := range Measured() {
		if kind := history.Kind(op); kind.IsRead() == slices.Contains(writes, kind) {
			t.Errorf("%s: IsRead is %v; add a new operation to history.Kind.IsRead or to the writes here", op, kind.IsRead())
		}
	}
}
