package hunt

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/campaign/search"
	"brownout/internal/seed"
	"brownout/scenarios"
)

// TestShrinkRemovesIrrelevantFaults shrinks a run of several plans. The run fails at a given rate if it has two
// specific faults of sufficient length, one specific setting, and enough load after the faults.
func TestShrinkRemovesIrrelevantFaults(t *testing.T) {
	for _, tt := range []struct {
		rate float64
		// Minimum number of results, out of 100, that have no irrelevant fault. At a failure rate of 1, the results
		// must also have minimal settings and nodes.
		correct int
		tries   int // upper bound on the average number of tries
	}{
		{1, 100, 45},
		{0.5, 85, 150},
		{0.2, 80, 450},
	} {
		correct, tries := 0, 0
		for n := range 100 {
			r := seed.Stream(uint64(n), "flaky")
			s := NewSession(search.Case{Nodes: search.NumberedLayout(5), Rate: 400, Settings: []search.Setting{{"a=1"}, {"b=2"}, {"c=3"}}},
				NewGenerator(uint64(n), search.NumberedLayout(5), supportsAll).Draw(0, 6, Coverage{}))
			one, two := 2, len(s.Faults)-2
			s.Faults[one] = search.Fault{At: s.Faults[one].At, For: 2 * time.Second, Kind: "one"}
			s.Faults[two] = search.Fault{At: s.Faults[two].At, For: 2 * time.Second, Kind: "two"}
			fails := func(c search.Case) (bool, error) {
				tries++
				has := func(kind string) bool {
					return slices.ContainsFunc(c.Faults,
						func(f search.Fault) bool { return f.Kind == kind && f.For >= 600*time.Millisecond })
				}
				setting := slices.ContainsFunc(c.Settings, func(s search.Setting) bool { return s[0] == "b=2" })
				return has("one") && has("two") && setting && c.After >= time.Second && r.Float64() < tt.rate, nil
			}
			measured := search.FailureRate{Hits: int(10 * tt.rate), N: 10}
			all, err := search.Shrink(s.Case, search.NewSequentialFailFunc(measured, fails))
			if err != nil {
				t.Fatal(err)
			}
			c := all[len(all)-1]
			if len(c.Faults) == 2 && (tt.rate < 1 || (len(c.Settings) == 1 && len(c.Nodes) == 3)) {
				correct++
			}
		}
		t.Logf("rate %v: %d of 100 without a needless fault, %d tries on average", tt.rate, correct, tries/100)
		if correct < tt.correct || tries/100 > tt.tries {
			t.Errorf("rate %v: %d of 100 without a needless fault, want %d; %d tries, want at most %d", tt.rate,
				correct, tt.correct, tries/100, tt.tries)
		}
	}
}

func TestShrinkReturnsPartialResultAfterError(t *testing.T) {
	s := NewSession(search.Case{Nodes: threeNodes},
		NewGenerator(1, threeNodes, supportsAll).Draw(0, 6, Coverage{}))
	left, errTimeout := 4, errors.New("time is over")
	all, err := search.Shrink(s.Case, func(search.Case) (bool, error) {
		if left--; left < 0 {
			return true, errTimeout
		}
		return true, nil
	})
	c := all[len(all)-1]
	if !errors.Is(err, errTimeout) || len(c.Faults) == 0 || len(c.Faults) >= len(s.Faults) {
		t.Errorf("%d of %d faults are left, %v", len(c.Faults), len(s.Faults), err)
	}
}

// The formatted scenario file must describe the same scenario as the one that was run.
func TestSavedScenarioMatchesTheOneThatRan(t *testing.T) {
	settings, _ := SettingsForRun("kvserver", 0)
	s := NewSession(search.Case{Nodes: threeNodes, Rate: 300, Settings: settings},
		NewGenerator(3, threeNodes, supportsAll).Draw(0, 2, Coverage{}))
	want, source, err := scenarios.Load(scenarios.Hunted, append(s.Set(nil), "name=found-1"))
	if err != nil {
		t.Fatal(err)
	}
	comment := search.FindingHeaderComment("hunt", "stale read", search.FailureRate{Hits: 9, N: 10}, nil)
	file, err := scenarios.Copy(source, ".", ".", comment)
	if err != nil {
		t.Fatal(err)
	}
	got, err := scenarios.Parse(file, want.File)
	if err != nil {
		t.Fatalf("%v\n%s", err, file)
	}
	got.Hash = want.Hash
	for _, sc := range []*scenarios.Scenario{got, want} {
		for i := range sc.Timeline.Faults {
			sc.Timeline.Faults[i].Line = 0
		}
		for i := range sc.Expect {
			sc.Expect[i].Line, sc.Expect[i].Col = 0, 0
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the file is another scenario:\n%s\n%s", diff, file)
	}
	if lines := strings.Count(string(file), "\n"); lines > 35 ||
		!strings.HasPrefix(string(file), "# Found by brownout hunt: stale read\n#\n# Fails in 9 of 10 runs.") {
		t.Errorf("%d lines:\n%s", lines, file)
	}
}
