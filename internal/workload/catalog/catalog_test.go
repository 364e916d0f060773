package catalog

import (
	"slices"
	"testing"

	"brownout/internal/history"
)

// Every operation of every workload must have a matching row in history.Kinds.
func TestEveryWorkloadOperationIsKnownToTheHistoryPackage(t *testing.T) {
	for _, w := range Workloads {
		for _, op := range slices.Concat(w.Ops, w.Background) {
			kind := history.Kind(op)
			if !kind.In(w.Name) || kind.Row().Background != slices.Contains(w.Background, op) {
				t.Errorf("%s of workload %s has the row %+v in history.Kinds", op, w.Name, kind.Row())
			}
		}
	}
}
