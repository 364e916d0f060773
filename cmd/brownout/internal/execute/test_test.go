package execute

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

func TestSelectScenariosAppliesRunSkipAndCountFlags(t *testing.T) {
	for _, tt := range []struct {
		name string
		opt  SuiteOptions
		want string
		err  string
	}{
		{"all", SuiteOptions{}, "kill-follower kill-leader", ""},
		{"-run selects matching scenarios", SuiteOptions{runPattern: "leader$"}, "kill-leader", ""},
		{"-skip excludes matching scenarios", SuiteOptions{skipPattern: "leader"}, "kill-follower", ""},
		{"none", SuiteOptions{runPattern: "disk"}, "", "exclude all 2"},
		{"invalid regular expression", SuiteOptions{runPattern: "("}, "", "-run: error parsing regexp"},
		{
			"override of an unknown field",
			SuiteOptions{RunOptions: RunOptions{Overrides: []string{"workload.laod=1/s"}}},
			"", "laod",
		},
		{
			"-count repeats a scenario",
			SuiteOptions{runPattern: "leader", RunOptions: RunOptions{Repeat: 3}},
			"kill-leader kill-leader kill-leader", "",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.opt.Repeat == 0 {
				tt.opt.Repeat = 1
			}
			all, err := tt.opt.selectScenarios([]string{"kill-follower", "kill-leader"})
			if got := strings.Join(scenarioNames(all), " "); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
			if (err == nil) != (tt.err == "") || (err != nil && !strings.Contains(err.Error(), tt.err)) {
				t.Errorf("error %v, want %q", err, tt.err)
			}
		})
	}
}

func scenarioNames(all []LoadedScenario) (names []string) {
	for _, l := range all {
		names = append(names, l.Plan.Scenario)
	}
	return names
}

func TestShuffledOrderOfScenariosDependsOnlyOnTheSeed(t *testing.T) {
	order := func(seed uint64) []string {
		var all []LoadedScenario
		for _, name := range strings.Fields("a b c d e f g h i j") {
			all = append(all, LoadedScenario{Plan: &plan.Plan{Scenario: name}})
		}
		shuffleRuns(all, seed)
		return scenarioNames(all)
	}
	if !slices.Equal(order(7), order(7)) || slices.Equal(order(7), order(8)) {
		t.Errorf("%v and %v of one seed, %v of another", order(7), order(7), order(8))
	}
	if sorted := slices.Sorted(slices.Values(order(7))); strings.Join(sorted, "") != "abcdefghij" {
		t.Errorf("some were lost: %v", sorted)
	}
	if s, err := parseShuffleSeed("12"); s != 12 || err != nil {
		t.Errorf("seed 12 is %d, %v", s, err)
	}
	if _, err := parseShuffleSeed("yes"); err == nil {
		t.Error("-shuffle yes was taken")
	}
}

func TestFormatOutcomePrintsStatusDurationAndReasonOfARun(t *testing.T) {
	missed := run.Result{
		Schema: run.ResultSchema, Verdict: run.Fail, Why: "p99 < 1ms: 3ms",
		Expectations: []run.Expectation{
			{Text: "linearizable", File: "a.yaml", Line: 9, Verdict: run.Pass},
			{Text: "p99 < 1ms", File: "a.yaml", Line: 11, Verdict: run.Fail},
		},
	}
	passed := run.Result{Schema: run.ResultSchema, Verdict: run.Pass, Why: "all well"}
	for _, tt := range []struct {
		one  text.Outcome
		want string
	}{
		{text.Outcome{Result: passed}, "ok            s       1.5s  all well\n"},
		{
			text.Outcome{Result: missed, ExitCode: 1, Dir: "runs/x"},
			"FAIL          s       1.5s  p99 < 1ms: 3ms\n    a.yaml:11, brownout show runs/x\n",
		},
		{
			text.Outcome{ExitCode: 5, Err: errors.New("no root\nat all")},
			"UNSUPPORTED   s       1.5s  no root\n    at all\n",
		},
		{
			text.Outcome{ExitCode: 4, Again: true, Err: errors.New("busy")},
			"INCONCLUSIVE  s       1.5s  (was retried) busy\n",
		},
	} {
		tt.one.Scenario, tt.one.WallTime = "s", 1500*time.Millisecond
		if got := formatOutcome(tt.one, 3); got != tt.want {
			t.Errorf("got\n%s\nwant\n%s", got, tt.want)
		}
	}
}
