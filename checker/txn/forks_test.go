package txn

import (
	"slices"
	"testing"
)

// Two lists that differ after a common prefix are a lost update if a store that buffers appends until the commit could
// have returned them. Otherwise they are incompatible reads.
func TestReadsOfDivergingListsAreReportedAsLostUpdateOrIncompatibleReads(t *testing.T) {
	for _, tt := range []struct {
		name, script string
		want         []string
		dependent    []int64 // the transactions that count as evidence
	}{
		{"lists do not fork", "x+1 x=1", nil, nil},
		{"other transactions read both branches", "x+1 | x+2; x=1 | x=2", []string{
			"incompatible reads: T3 read x = [1] and T4 read x = [2], which have 1 and 2 at position 1",
		}, nil},
		{"lists differ after a common prefix", "x+1 | x+2 | x+3 | x+4; x=1,2,4 | x=1,3", []string{
			"incompatible reads: T5 read x = [1 2 4] and T6 read x = [1 3], which have 2 and 3 at position 2",
		}, nil},
		{"only its writer reads the first branch", "x+1 x=1 | x+2; x=2", []string{
			"lost update: T1 read x = [1] and T3 read x = [2], which have 1 and 2 at position 1",
		}, []int64{1}},
		{"only its writer reads the second branch", "x+1 | x=1 | x+2 x+3 x=2,3", []string{
			"lost update: T3 read x = [2 3] and T2 read x = [1], which have 2 and 1 at position 1",
		}, []int64{3}},
		{"writer reads its value before appending it", "x=1 x+1 | x+2; x=2", []string{
			"incompatible reads: T1 read x = [1] and T3 read x = [2], which have 1 and 2 at position 1",
		}, nil},
		{"value is appended to one branch only", "x+1 | x+2 | x+3 x=1,3 | x=2", []string{
			"incompatible reads: T3 read x = [1 3] and T4 read x = [2], which have 1 and 2 at position 1",
		}, []int64{3}},
	} {
		a := analyzeScript(t, tt.script)
		a.checkDivergentReads(a.keys[0])
		if got := recordedAnomalies(a); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
		if got := dependentTransactions(a); !slices.Equal(got, tt.dependent) {
			t.Errorf("%s: transactions %v are evidence, want %v", tt.name, got, tt.dependent)
		}
	}
}
