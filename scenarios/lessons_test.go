package scenarios

import (
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/report/lessons"
)

// TestEveryTutorialScenarioChecksBaselineSlowdownDiagnosisAndMitigation checks that each tutorial scenario of `brownout
// learn` has expectations for the baseline, the slowdown, the diagnosis and the fix.
func TestEveryTutorialScenarioChecksBaselineSlowdownDiagnosisAndMitigation(t *testing.T) {
	all := ListLessons()
	for _, e := range all {
		s, _, err := Load(e.Name, nil)
		if err != nil {
			t.Errorf("%s: %v", e.Name, err)
			continue
		}
		if s.Name != e.Name || e.Summary == "" || len(e.Summary) > 100 {
			t.Errorf("%s: name %q, summary %q", e.Name, s.Name, e.Summary)
		}
		p, err := resolve(s, s.Seed, "v0", describeNoOps)
		if err != nil {
			t.Errorf("%s: %v", e.Name, err)
			continue
		}
		if end := p.Phases[len(p.Phases)-1].End; end > 21*time.Second || len(p.Fixes) == 0 {
			t.Errorf("%s takes %v, with %d fixes", e.Name, end, len(p.Fixes))
		}
		var expectations []string
		for _, x := range p.Expect {
			expectations = append(expectations, x.Text)
		}
		for what, words := range map[string][2]string{
			"calm": {"diagnosis in baseline is none", ""}, "slow": {"p50(", " in fault "},
			"diagnosed": {"diagnosis during f1 is ", ""}, "fixed": {"", " in fixed "},
		} {
			if !slices.ContainsFunc(expectations,
				func(s string) bool { return strings.HasPrefix(s, words[0]) && strings.Contains(s, words[1]) }) {
				t.Errorf("%s does not expect what %s means: %q", e.Name, what, expectations)
			}
		}
		if _, _, ok := lessons.Get(strings.TrimPrefix(e.Name, lessons.ScenarioPrefix)); !ok {
			t.Errorf("%s is not explained", e.Name)
		}
	}
	if len(all) != len(lessons.Names()) {
		t.Errorf("%d scenarios for %d lessons", len(all), len(lessons.Names()))
	}
}
