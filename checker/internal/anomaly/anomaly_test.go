package anomaly

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/checker"
)

func explainWith(text string, steps ...checker.Step) func() (string, []checker.Step) {
	return func() (string, []checker.Step) { return text, steps }
}

// A set explains the first anomaly of each of its first three labels, and only counts the repeats.
func TestOnlyTheFirstAnomalyOfUpToThreeKindsIsExplained(t *testing.T) {
	var s Set
	s.Add("lost", explainWith("v1 is gone", checker.Step{Op: 7, At: 30}, checker.Step{Op: 9, At: 10},
		checker.Step{Op: 7, At: 20}))
	s.Add("stale", explainWith("v2 is old"))
	s.Add("lost", func() (string, []checker.Step) {
		t.Error("a repeated label was explained")
		return "", nil
	})
	s.Add("phantom", explainWith("v3 was never sent"))
	s.Add("duplicate", explainWith("v4 came twice"))

	// A violation outranks both an undecided check and a lack of evidence.
	got := s.Finding(Check{Name: "complete", Unit: "reads", PassedReason: "all kept", UndecidedReason: "no final read"})
	want := checker.Finding{
		Name: "complete", Verdict: checker.Illegal, Why: "lost: v1 is gone (and 1 more)",
		Evidence: checker.Evidence{Unit: "reads"},
		Conflicts: []checker.Conflict{
			{
				Label: "lost", Text: "v1 is gone", More: 1, At: 30, Ops: []int64{9, 7},
				Steps: []checker.Step{{Op: 9, At: 10}, {Op: 7, At: 20}, {Op: 7, At: 30}},
			},
			{Label: "stale", Text: "v2 is old"},
			{Label: "phantom", Text: "v3 was never sent"},
		},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("finding (-want +got):\n%s", diff)
	}
}

// A check without anomalies passes only if it has evidence and no reason to be undecided.
func TestCheckWithoutAnomaliesPassesOnlyIfItObservedEnough(t *testing.T) {
	for _, tt := range []struct {
		name      string
		n         int
		undecided string
		want      checker.Finding
	}{
		{"evidence", 1, "", checker.Finding{Verdict: checker.OK, Why: "all kept"}},
		{"undecided", 1, "no final read", checker.Finding{Verdict: checker.Unknown, Why: "no final read"}},
		{"undecided without evidence", 0, "no drain", checker.Finding{Verdict: checker.Unknown, Why: "no drain"}},
		{"no evidence", 0, "", checker.Finding{
			Verdict: checker.NotChecked, Why: "nothing observed: no write", Missing: "no write",
		}},
	} {
		var s Set
		got := s.Finding(Check{
			Name: "complete", Main: true, N: tt.n, Unit: "reads", PassedReason: "all kept",
			UndecidedReason: tt.undecided,
			Missing:         "no write",
		})
		tt.want.Name = "complete"
		tt.want.Main = true
		tt.want.Evidence = checker.Evidence{N: tt.n, Unit: "reads"}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}
