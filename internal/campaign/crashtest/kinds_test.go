package crashtest

import (
	"slices"
	"testing"

	"brownout/internal/campaign/hunt"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestPhasesOfACallThatRecursAfterTheStart(t *testing.T) {
	events := []run.Event{{T: -200 * ms, Type: run.NodeStarted, Node: "n1"}, {T: 5000 * ms, Type: run.LoadEnded}}
	causes := []cause{{Action, 3000 * ms, 4000 * ms, []hunt.Fault{{Kind: plan.StoreCompact}}}}
	for _, tt := range []struct {
		name  string
		again []int64
		want  []Phase
	}{
		{"only in an action", []int64{3100 * ms}, []Phase{Start, Action}},
		{"also before it", []int64{1000 * ms, 3100 * ms}, []Phase{Start, Load}},
		{"also after it", []int64{3100 * ms, 4500 * ms}, []Phase{Start, Load}},
	} {
		op := run.FileOp{
			Node: "n1", Start: 1, Op: "rename", File: "manifest", Previous: "fsync", Count: int64(1 + len(tt.again)),
			First: -100 * ms, Again: tt.again, Last: slices.Max(tt.again),
		}
		var got []Phase
		for _, k := range sightings([]run.FileOp{op}, events, causes, func(Key) bool { return false }) {
			got = append(got, k.Phase)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: phases %v, want %v", tt.name, got, tt.want)
		}
	}
}
