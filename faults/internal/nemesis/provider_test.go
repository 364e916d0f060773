package nemesis

import (
	"context"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/faults/internal/fault"
)

type probeOnlyProvider struct{ err error }

func (p probeOnlyProvider) Probe(context.Context) error { return p.err }
func (p probeOnlyProvider) Inject(context.Context, fault.Site, fault.Dose) (fault.Injection, error) {
	return nil, errors.ErrUnsupported
}

// The first provider that works is chosen, unless the scenario requests a provider by name.
func TestFirstWorkingFaultImplementationIsUsedUnlessOneIsRequested(t *testing.T) {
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
		{"the first working provider is chosen", "", []fault.Candidate{{Name: "a", Provider: probeOnlyProvider{}}, {Name: "b", Provider: probeOnlyProvider{}}}, "a", map[string]string{}, false},
		{
			"rejected providers are reported", "",
			[]fault.Candidate{{Name: "a", Provider: probeOnlyProvider{missing}}, {Name: "b", Provider: probeOnlyProvider{unknown}}, {Name: "c", Provider: probeOnlyProvider{}}},
			"c",
			map[string]string{"a": "kernel has no x", "b": "unknown: probe timed out"},
			false,
		},
		{"a requested provider overrides preferred ones", "b", []fault.Candidate{{Name: "a", Provider: probeOnlyProvider{}}, {Name: "b", Provider: probeOnlyProvider{}}}, "b", map[string]string{}, false},
		{"a requested provider has no fallback", "a", []fault.Candidate{{Name: "a", Provider: probeOnlyProvider{missing}}, {Name: "b", Provider: probeOnlyProvider{}}}, "", nil, true},
		{"runtime is no fallback", "", []fault.Candidate{{Name: "a", Provider: probeOnlyProvider{missing}}, {Name: "runtime", Provider: probeOnlyProvider{}}}, "", nil, true},
		{"runtime is used on request", "runtime", []fault.Candidate{{Name: "a", Provider: probeOnlyProvider{}}, {Name: "runtime", Provider: probeOnlyProvider{}}}, "runtime", map[string]string{}, false},
		{"an unknown requested provider is unsupported", "z", []fault.Candidate{{Name: "a", Provider: probeOnlyProvider{}}}, "", nil, true},
		{"no provider works", "", []fault.Candidate{{Name: "a", Provider: probeOnlyProvider{missing}}, {Name: "b", Provider: probeOnlyProvider{unknown}}}, "", nil, true},
		{"an unexplained failure is not reported as unsupported", "", []fault.Candidate{{Name: "b", Provider: probeOnlyProvider{unknown}}}, "", nil, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, refused, err := ChooseProvider(t.Context(), "net.delay", tt.pin, tt.cands)
			if c.Name != tt.want || (err == nil) != (tt.want != "") ||
				errors.Is(err, errors.ErrUnsupported) != tt.unsupported {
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

func TestUnavailableFaultImplementationsAreListedWithReasonsAndRemedies(t *testing.T) {
	missing := &fault.Unsupported{What: "x", Why: "kernel has no x", Cure: "modprobe x"}
	got := SurveyProviders(t.Context(), "k",
		[]fault.Candidate{{Name: "a", Provider: probeOnlyProvider{missing}}, {Name: "b", Provider: probeOnlyProvider{}}, {Name: "c", Provider: probeOnlyProvider{}}})
	if diff := cmp.Diff(fault.Row{Kind: "k", Provider: "b", Verdict: fault.RowOK, Why: "not by a: kernel has no x", Others: fault.Names{"c"}}, got); diff != "" {
		t.Error(diff)
	}
	got = SurveyProviders(t.Context(), "k",
		[]fault.Candidate{{Name: "a", Provider: probeOnlyProvider{missing}}, {Name: "b", Provider: probeOnlyProvider{missing}}})
	if diff := cmp.Diff(fault.Row{Kind: "k", Verdict: fault.RowUnavailable, Why: "not by a: kernel has no x; not by b: kernel has no x", Cure: "modprobe x"}, got); diff != "" {
		t.Error(diff)
	}
}
