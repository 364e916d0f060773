package nemesis

import (
	"context"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/faults/internal/fault"
)

type probeOnly struct{ err error }

func (p probeOnly) Probe(context.Context) error { return p.err }
func (p probeOnly) Inject(context.Context, fault.Site, fault.Dose) (fault.Injection, error) {
	return nil, errors.ErrUnsupported
}

func TestChoose(t *testing.T) {
	missing := &fault.Unsupported{What: "x", Why: "kernel has no x", Cure: "modprobe x"}
	unknown := errors.New("probe timed out")
	for _, tt := range []struct {
		name        string
		pin         string
		cands       []fault.Candidate
		want        string
		refused     map[string]string
		unsupported bool
	}{
		{"the first that works", "", []fault.Candidate{{Name: "a", Provider: probeOnly{}}, {Name: "b", Provider: probeOnly{}}}, "a", map[string]string{}, false},
		{
			"who was refused is told", "",
			[]fault.Candidate{{Name: "a", Provider: probeOnly{missing}}, {Name: "b", Provider: probeOnly{unknown}}, {Name: "c", Provider: probeOnly{}}},
			"c",
			map[string]string{"a": "kernel has no x", "b": "unknown: probe timed out"},
			false,
		},
		{"a pin passes by better ones", "b", []fault.Candidate{{Name: "a", Provider: probeOnly{}}, {Name: "b", Provider: probeOnly{}}}, "b", map[string]string{}, false},
		{"a pin allows no fallback", "a", []fault.Candidate{{Name: "a", Provider: probeOnly{missing}}, {Name: "b", Provider: probeOnly{}}}, "", nil, true},
		{"an unknown pin is unsupported", "z", []fault.Candidate{{Name: "a", Provider: probeOnly{}}}, "", nil, true},
		{"none that works", "", []fault.Candidate{{Name: "a", Provider: probeOnly{missing}}, {Name: "b", Provider: probeOnly{unknown}}}, "", nil, true},
		{"nothing known is not unsupported", "", []fault.Candidate{{Name: "b", Provider: probeOnly{unknown}}}, "", nil, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, refused, err := Choose(t.Context(), "net.delay", tt.pin, tt.cands)
			if c.Name != tt.want || (err == nil) != (tt.want != "") || errors.Is(err, errors.ErrUnsupported) != tt.unsupported {
				t.Errorf("choose = %q, %v; want %q", c.Name, err, tt.want)
			}
			if err == nil {
				if diff := cmp.Diff(tt.refused, refused); diff != "" {
					t.Error(diff)
				}
			}
		})
	}
}

func TestSurveyTellsReasonsAndCures(t *testing.T) {
	missing := &fault.Unsupported{What: "x", Why: "kernel has no x", Cure: "modprobe x"}
	got := Survey(t.Context(), "k", []fault.Candidate{{Name: "a", Provider: probeOnly{missing}}, {Name: "b", Provider: probeOnly{}}, {Name: "c", Provider: probeOnly{}}})
	if diff := cmp.Diff(fault.Row{Kind: "k", Provider: "b", Verdict: fault.RowOK, Why: "not by a: kernel has no x", Others: fault.Names{"c"}}, got); diff != "" {
		t.Error(diff)
	}
	got = Survey(t.Context(), "k", []fault.Candidate{{Name: "a", Provider: probeOnly{missing}}, {Name: "b", Provider: probeOnly{missing}}})
	if diff := cmp.Diff(fault.Row{Kind: "k", Verdict: fault.RowUnavailable, Why: "not by a: kernel has no x; not by b: kernel has no x", Cure: "modprobe x"}, got); diff != "" {
		t.Error(diff)
	}
}
