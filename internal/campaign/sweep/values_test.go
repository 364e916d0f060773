package sweep

import (
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

func TestEveryKindOfMetricIsMeasuredAndStored(t *testing.T) {
	fsys := os.DirFS("../../analysis/judge/testdata/pass")
	res, err := run.ReadResult(fsys)
	if err != nil {
		t.Fatal(err)
	}
	d := mustDesign(t, varyThreeDelays)
	for _, text := range []string{ // Each of these conditions holds in the recorded run.
		"p95(put) during f1 > 20ms", "trimmed_mean(put) of shard 0 < 30ms", "mean(put) > 3x baseline",
		"p50(put) in recovery < 0.5x fault", "errors < 1%", "leader_changes = 0", "time_to_recover(f1) < 5s",
	} {
		c, err := metric.ParseCondition(text)
		if err != nil {
			t.Fatal(err)
		}
		d.Limits = append(d.Limits, newLimit(text, c))
	}
	j, err := d.Job([]Trial{{Setting: d.settings[0]}}, "test")
	if err != nil {
		t.Fatal(err)
	}
	trials, err := j.Measure(fsys, res, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	var stored Trial
	data, err := json.Marshal(trials[0])
	if err := errors.Join(err, json.Unmarshal(data, &stored)); err != nil {
		t.Fatal(err)
	}
	for _, l := range d.Limits {
		if v, ok := l.Metric.ValueIn(stored); !ok || !l.isMetBy(v) {
			t.Errorf("%s: %v, %v", l.Text, v, ok)
		}
	}
	older := Trial{Phases: stored.Phases}
	now, _ := d.Metric.ValueIn(stored)
	if was, ok := d.Metric.ValueIn(older); !ok || was != now {
		t.Errorf("%s is %v, and %v from the phases", d.Metric, now, was)
	}
}

func TestTrialOnReusedClusterIgnoresFaultsOfOtherTrials(t *testing.T) {
	src := metric.Source{Faults: []metric.Fault{{Fault: run.Fault{ID: "f1"}}, {Fault: run.Fault{ID: "f2", Start: 7}}}}
	if got := (timeSlice{faults: []string{"f2"}}).withOwnFaults(src).Faults; len(got) != 1 || got[0].ID != "f1" ||
		got[0].Start != 7 {
		t.Errorf("%+v, want the second fault as f1", got)
	}
}

func TestReportExplainsMissingOrInexactMetricValues(t *testing.T) {
	c, err := metric.ParseCondition("time_to_recover(f1) > 5s")
	if err != nil {
		t.Fatal(err)
	}
	l := newLimit(c.String(), c)
	var trials []Trial
	for _, m := range []metric.Measurement{{}, {Value: 2e9, Low: 2e9, IsLowerBound: true}, {Problem: "not healed"}} {
		trials = append(trials, Trial{Values: map[string]metric.Measurement{c.Query.String(): m}})
	}
	notes := (&Design{Metric: l.Metric, Limits: []Limit{l}}).incompleteValueNotes(trials)
	want := []string{"1 of 3 trials: no value: not healed", "1 of 3 trials: the run ended first", "either side"}
	if !slices.EqualFunc(notes, want, strings.Contains) {
		t.Errorf("%q, want %q", notes, want)
	}
}

func TestResultsNameARunWhoseStoreFailed(t *testing.T) {
	fsys := os.DirFS("../../analysis/judge/testdata/pass")
	res, err := run.ReadResult(fsys)
	if err != nil {
		t.Fatal(err)
	}
	d := mustDesign(t, varyThreeDelays)
	job, err := d.Job([]Trial{{Setting: d.settings[0]}}, "test")
	if err != nil {
		t.Fatal(err)
	}

	for reason, isNamed := range map[run.Reason]bool{run.NotRecovered: true, run.ExpectationMissed: false} {
		res.Verdict, res.Reason, res.Why = run.Fail, reason, "n2 is stuck"
		trials, err := job.Measure(fsys, res, nil, 0)
		notes := d.Results(trials, "").Notes
		if err != nil || slices.Contains(notes, "the store failed in 1 run, first in block001-1ms: n2 is stuck") != isNamed {
			t.Errorf("%s: %q, %v", reason, notes, err)
		}
	}
}
