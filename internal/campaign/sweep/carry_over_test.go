package sweep

import (
	"testing"
	"time"

	"brownout/internal/analysis/judge"
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

func TestNoTrialFollowsAFaultThatLosesPacketsOrEndsAProcess(t *testing.T) {
	for fault, wantTrials := range map[string]int{
		"net.delay: {from: leader, add: 5ms}":              2,
		"cpu.quota: {on: leader, percent: 50%}":            2,
		"net.delay: {from: leader, add: 5ms, jitter: 4ms}": 1,
		"net.loss: {from: leader, percent: 1%}":            1,
		"net.rate: {from: leader, limit: 1Mbit/s}":         1,
		"process.kill: {on: follower 1}":                   1,
	} {
		d := mustDesign(t, "standing: true\nvary:\n  timeline.faults[0]: [{at: 0s, for: 2s, "+fault+"}]\n")
		j, err := d.Job([]Trial{{Setting: d.settings[0]}, {Setting: d.controls[0]}}, "test")
		if err != nil || len(j.Trials) != wantTrials {
			t.Errorf("%s: %d trials, want %d; error %v", fault, len(j.Trials), wantTrials, err)
		}
	}
}

func TestTrialsAfterAnElectionOrAnOverloadAreDiscarded(t *testing.T) {
	const second = int64(time.Second)
	healthy := run.Ops{OK: 100, Rate: 100}
	for _, tt := range []struct {
		name       string
		during     run.Ops
		downtime   time.Duration
		electionAt int64 // the fault of the second trial lasts from 3 s to 4 s
		wantKept   int
	}{
		{"a slow reply", healthy, 200 * time.Millisecond, -1, 3},
		{"an outage", healthy, 300 * time.Millisecond, -1, 2},
		{"a backlog", run.Ops{OK: 100, Rate: 80}, 0, -1, 2},
		{"errors", run.Ops{OK: 99, Unknown: 1, Rate: 99}, 0, -1, 2},
		{"an election after the heal", healthy, 0, 4*second + 1, 2},
	} {
		var trials []Trial
		for i := range int64(3) {
			trials = append(trials, Trial{Phases: []run.Phase{
				{Name: "baseline", Ops: map[string]run.Ops{"all": healthy}},
				{Name: "fault", Start: 3 * i * second, End: (3*i + 1) * second, Ops: map[string]run.Ops{"all": healthy}},
			}})
		}
		trials[1].Phases[1].Ops["all"] = tt.during
		trials[1].Values = map[string]metric.Measurement{"downtime": {Value: float64(tt.downtime)}}
		finished := FinishedRun{Recording: &judge.Recording{}}
		finished.LeaderChanges = func(_ string, spans []run.Span) int {
			if spans[0].Contains(tt.electionAt) {
				return 1
			}
			return 0
		}

		kept := untilSpoiled(finished, trials)
		if len(kept) != tt.wantKept || kept[1].SpoiledCluster != (tt.wantKept == 2) {
			t.Errorf("%s: kept %d trials, want %d", tt.name, len(kept), tt.wantKept)
		}
	}
}

func TestARunRisksFewTrialsBehindASettingThatMaySpoilItsCluster(t *testing.T) {
	d := mustDesign(t, "standing: true\nvary:\n  timeline.faults[0].disk.delay.add: [1ms, 2ms, 3ms, 4ms, 5ms, 6ms]\n")
	var next []Trial
	for _, s := range d.settings {
		next = append(next, Trial{Setting: s})
	}

	spoiled := Trial{Setting: d.settings[1], SpoiledCluster: true}
	for want, done := range map[int][]Trial{maxUntriedPerRun: nil, len(next): next, 2: {spoiled}} {
		if got := trialsForOneCluster(next, done); len(got) != want {
			t.Errorf("%d trials share a cluster, want %d", len(got), want)
		}
	}
	if job, _, err := d.NextJob(nil, "test"); err != nil || len(job.Plan.Faults) != maxUntriedPerRun || !job.keepsCluster {
		t.Errorf("the first run has %d faults; error %v", len(job.Plan.Faults), err)
	}
}
