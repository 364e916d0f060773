package hunt

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/seed"
	"brownout/scenarios"
)

// TestShrinkRemovesIrrelevantFaults shrinks a run of several plans. The run fails at a given rate if it has two
// specific faults of sufficient length, one specific setting, and enough load after the faults.
func TestShrinkRemovesIrrelevantFaults(t *testing.T) {
	for _, tt := range []struct {
		rate float64
		// Minimum number of results, out of 100, that have no irrelevant fault. At a failure rate of 1, the results
		// must also have minimal settings, nodes, durations and load.
		correct int
		tries   int // upper bound on the average number of tries
	}{
		{1, 100, 70},
		{0.5, 85, 200},
		{0.2, 80, 600},
	} {
		correct, tries := 0, 0
		for n := range 100 {
			r := seed.Stream(uint64(n), "flaky")
			s := NewSession(Case{Nodes: NumberedLayout(5), Rate: 400, Settings: []Setting{{"a=1"}, {"b=2"}, {"c=3"}}},
				NewGenerator(uint64(n), NumberedLayout(5), supportsAll).Draw(0, 6, Coverage{}))
			one, two := 2, len(s.Faults)-2
			s.Faults[one] = Fault{At: s.Faults[one].At, For: 2 * time.Second, Kind: "one"}
			s.Faults[two] = Fault{At: s.Faults[two].At, For: 2 * time.Second, Kind: "two"}
			fails := func(c Case) (bool, error) {
				tries++
				has := func(kind string) bool {
					return slices.ContainsFunc(c.Faults,
						func(f Fault) bool { return f.Kind == kind && f.For >= 600*time.Millisecond })
				}
				setting := slices.ContainsFunc(c.Settings, func(s Setting) bool { return s[0] == "b=2" })
				return has("one") && has("two") && setting && c.After >= time.Second && r.Float64() < tt.rate, nil
			}
			measured := FailureRate{Hits: int(10 * tt.rate), N: 10}
			all, err := Shrink(s.Case, NewSequentialFailFunc(measured, fails))
			if err != nil {
				t.Fatal(err)
			}
			c := all[len(all)-1]
			if len(c.Faults) == 2 && (tt.rate < 1 ||
				(len(c.Settings) == 1 && len(c.Nodes) == 3 && c.Faults[0].For <= time.Second && c.Rate <= 50)) {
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
	s := NewSession(Case{Nodes: NumberedLayout(3)},
		NewGenerator(1, NumberedLayout(3), supportsAll).Draw(0, 6, Coverage{}))
	left, errTimeout := 4, errors.New("time is over")
	all, err := Shrink(s.Case, func(Case) (bool, error) {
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

// If shrinking went too far, [ConfirmShrunkCase] must return an earlier case that does fail.
func TestShrinkingFallsBackToLargerCaseIfSmallestDoesNotFail(t *testing.T) {
	cases := []Case{{Rate: 400}, {Rate: 200}, {Rate: 100}, {Rate: 50}, {Rate: 25}}
	for _, tt := range []struct {
		name    string
		minRate int // lowest rate, in operations per second, at which the case fails
		want    int
		hits    int
	}{
		{"the smallest case fails", 25, 25, 3},
		{"the two smallest cases do not fail", 100, 100, 3},
		{"only the original case fails", 300, 400, 3},
		{"no case fails again", 500, 400, 0},
	} {
		c, r, err := ConfirmShrunkCase(cases, 3, func(c Case) (bool, error) { return c.Rate >= tt.minRate, nil })
		if err != nil || c.Rate != tt.want || r != (FailureRate{Hits: tt.hits, N: 3}) {
			t.Errorf("%s: %d a second, %v, %v; want %d", tt.name, c.Rate, r, err, tt.want)
		}
	}
}

func TestReproductionReturnsFirstScenarioThatFailsAndItsFailureRate(t *testing.T) {
	cases := []Case{{Nodes: NumberedLayout(1)}, {Nodes: NumberedLayout(2)}, {Nodes: NumberedLayout(3)}}
	for _, tt := range []struct {
		name string
		from int // smallest number of nodes with which every second run fails
		want int
		rate FailureRate
	}{
		{"the second case is the first to fail", 2, 2, FailureRate{Hits: 2, N: 4}},
		{"none fails", 9, 3, FailureRate{N: 4 * maxReproduceRounds}},
	} {
		n := 0
		c, r, err := Reproduce(cases, 4,
			func(c Case) (bool, error) { n++; return len(c.Nodes) >= tt.from && n%2 == 0, nil })
		if err != nil || len(c.Nodes) != tt.want || r != tt.rate {
			t.Errorf("%s: %d nodes, %v, %v; want %d, %v", tt.name, len(c.Nodes), r, err, tt.want, tt.rate)
		}
	}
}

// The formatted scenario file must describe the same scenario as the one that was run.
func TestSavedScenarioMatchesTheOneThatRan(t *testing.T) {
	settings, _ := SettingsForRun("kvserver", 0)
	s := NewSession(Case{Nodes: NumberedLayout(3), Rate: 300, Settings: settings},
		NewGenerator(3, NumberedLayout(3), supportsAll).Draw(0, 2, Coverage{}))
	want, source, err := scenarios.Load(scenarios.Hunted, append(s.Set(nil), "name=found-1"))
	if err != nil {
		t.Fatal(err)
	}
	file := s.File(source, FindingHeaderComment("hunt", "stale read", FailureRate{Hits: 9, N: 10}, nil))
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
	if lines := strings.Count(string(file), "\n"); lines > 30 ||
		!strings.HasPrefix(string(file), "# Found by brownout hunt: stale read\n#\n# Fails in 9 of 10 runs.") {
		t.Errorf("%d lines:\n%s", lines, file)
	}
}

func TestShrinkingStepsShortenGapsBetweenFaults(t *testing.T) {
	const s = time.Second
	c := Case{Faults: []Fault{{At: 0, For: 3 * s}, {At: s, For: s}, {At: 9 * s, For: s}, {At: 16 * s, For: s}}}
	for _, tt := range []struct {
		name string
		got  Case
		want []time.Duration
	}{
		{"gaps limited to one second", c.withMaxGap(s), []time.Duration{0, s, 4 * s, 6 * s}},
		{"first two faults removed", c.withoutFaults(0, 2), []time.Duration{0, 7 * s}},
		{"a middle fault removed", c.withoutFaults(2, 1), []time.Duration{0, s, 9 * s}},
	} {
		if !slices.EqualFunc(tt.got.Faults, tt.want, func(f Fault, at time.Duration) bool { return f.At == at }) {
			t.Errorf("%s: %v, want them at %v", tt.name, tt.got.Faults, tt.want)
		}
	}
}

func TestSavingAScenarioAdjustsOnlyRelativePathsOfExistingFiles(t *testing.T) {
	got := RebasePaths([]byte(`{command: ./replay.go --data ./absent, client: [go, "../hunt/case.go"]}`),
		".", "hunts/1")
	if want := `{command: ../../replay.go --data ./absent, client: [go, "../../case.go"]}`; string(got) != want {
		t.Errorf("%s\nwant %s", got, want)
	}
}
