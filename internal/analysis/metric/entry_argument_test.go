package metric

import (
	"testing"

	"brownout/internal/plan"
)

func TestOnlyArgumentOfTimeToCatchUpMayNameAnEntry(t *testing.T) {
	var catchUp, other Query
	catchUp.Series.Stat, catchUp.Series.Nodes = TimeToCatchUp, "cut"
	other.Series.Nodes = "cut"

	for _, tt := range []struct {
		name       string
		query      Query
		kind, want string
	}{
		{"a fault", catchUp, plan.Partition, "cut"},
		{"a change of load", catchUp, plan.LoadKind, ""},
		{"another metric", other, plan.Partition, ""},
	} {
		if got := tt.query.withEntryArgument(tt.kind, "cut").EntryName(); got != tt.want {
			t.Errorf("%s: the query names the entry %q, want %q", tt.name, got, tt.want)
		}
	}
}
