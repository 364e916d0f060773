package checker

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// A write counts as evidence only if the history could have shown its loss.
func TestDurabilityVerdictSaysHowManyWritesWereReadBack(t *testing.T) {
	const (
		afterCrash  = "writes read back after a crash or failover"
		caveat      = "a loss that was overwritten is not visible"
		onlyAtEnd   = "keys were read only at the end, so " + caveat
		noSurvivors = "no write from before the crash or failover was read back after it; lengthen timeline.baseline"
	)
	kept := DurabilityResult{Verdict: OK, Acknowledged: 9, Kept: 5, Survived: 2}
	readBack := Evidence{5, "writes read back"}
	notChecked := func(unit, missing, note string) Finding {
		return Finding{
			Verdict: NotChecked, Evidence: Evidence{0, unit}, Missing: missing, Note: note,
			Why: "nothing observed: " + missing,
		}
	}
	for _, tt := range []struct {
		name                      string
		crashed, unaudited, stale bool
		result                    DurabilityResult
		want                      Finding
	}{
		{
			name:   "no crash",
			result: kept, want: Finding{Verdict: OK, Evidence: readBack, Why: "5 acknowledged writes kept"},
		},
		{
			name: "no crash, no audit, and stale reads allowed", unaudited: true, stale: true, result: kept,
			want: Finding{Verdict: OK, Main: true, Evidence: readBack, Why: "5 acknowledged writes kept"},
		},
		{name: "crash", crashed: true, result: kept, want: Finding{
			Verdict: OK, Evidence: Evidence{2, afterCrash}, Note: "2 across a crash or failover",
			Why: "5 acknowledged writes kept (2 across a crash or failover)",
		}},
		{name: "crash without an audit", crashed: true, unaudited: true, result: kept, want: Finding{
			Verdict: OK, Evidence: readBack, Caveat: caveat, Note: onlyAtEnd,
			Why: "5 acknowledged writes kept (" + onlyAtEnd + ")",
		}},
		{
			name: "nothing read back", result: DurabilityResult{Verdict: OK, Acknowledged: 1},
			want: notChecked(readBack.Unit, "no acknowledged write was read back", ""),
		},
		{
			name: "nothing survived", crashed: true, result: DurabilityResult{Verdict: OK, Acknowledged: 1, Kept: 1},
			want: notChecked(afterCrash, noSurvivors, "0 across a crash or failover"),
		},
		{
			name:    "only unacknowledged writes survived",
			crashed: true, result: DurabilityResult{Verdict: OK, Survived: 1},
			want: notChecked(afterCrash, "no write was acknowledged", "1 across a crash or failover"),
		},
		{
			name: "undecided", result: DurabilityResult{Verdict: Unknown, Acknowledged: 9, Kept: 5, Why: "no read"},
			want: Finding{Verdict: Unknown, Evidence: readBack, Why: "durability undecided: no read"},
		},
		{
			name: "lost",
			result: DurabilityResult{
				Verdict: Lost, Acknowledged: 9, Kept: 5, Unlisted: 1,
				Lost: []LostWrite{{Op: 7, Key: "a", Text: "gone"}, {Op: 8, Key: "b", Text: "also gone"}},
			},
			want: Finding{
				Verdict: Illegal, Evidence: readBack, Why: "3 acknowledged writes lost: gone",
				Conflicts: []Conflict{{Key: "a", Label: "lost write", Ops: []int64{7}, Text: "gone"}},
			},
		},
	} {
		k := KeyValue{Survey: &Survey{}, Unaudited: tt.unaudited}
		if tt.crashed {
			k.SetCrashes([]Crash{{1, 2}})
		}
		if tt.stale {
			k.AllowStaleReads()
		}
		tt.want.Name = Durable
		if diff := cmp.Diff(tt.want, k.durabilityFinding(tt.result)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}
