package hunt

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

const second = int64(time.Second)

// cleanResult is the result of a run whose history has no violation.
var cleanResult = run.Result{
	Verdict: run.Inconclusive, Reason: run.FaultHadNoEffect,
	Consistency: run.Consistency{Verdict: "ok"}, Durability: run.Durability{Verdict: "ok"},
}

func exitEvent(at int64, expected bool) run.Event {
	return run.Event{T: at, Type: run.NodeExited, Node: "n2", Data: run.Pack(run.ExitData{Expected: expected})}
}

// A fakeTestbed is a Testbed without nodes. The function returns the result of a run and the last events of its log.
type fakeTestbed func(search.Round) (run.Result, []run.Event, error)

func (fakeTestbed) Source(c search.Case, _ ...string) ([]byte, error) {
	return []byte("timeline: " + c.Timeline()), nil
}

// Judge returns the result that a test has stored in a run's directory.
func (fakeTestbed) Judge(_ context.Context, dir string) (res run.Result, err error) {
	return res, run.ReadJSON(run.FS(dir), verdictFile, &res)
}

const verdictFile = "verdict.json"

func (ft fakeTestbed) Run(ctx context.Context, r search.Round) (run.Result, error) {
	began := time.Now()
	length := r.Length()
	var events []run.Event
	for i := 0; r.Trials != nil && i < len(r.Trials.Starts); i++ {
		start := r.Trials.Starts[i]
		sleep(ctx, start-time.Since(began))
		if !r.Trials.Begin(i) {
			length = start
			break
		}
		events = append(events, run.Event{Type: run.TrialStarted, Data: run.Pack(run.TrialData{Trial: i, Start: int64(start)})})
	}
	sleep(ctx, length-time.Since(began))
	if ctx.Err() != nil {
		return run.Result{}, nil
	}
	res, last, err := ft(r)
	for _, f := range r.Faults {
		events = append(events, run.Event{Type: run.FaultFired, T: int64(r.Before + f.At)})
	}
	var lines bytes.Buffer
	for _, e := range append(events, last...) {
		err = errors.Join(err, json.NewEncoder(&lines).Encode(e))
	}
	return res, errors.Join(err, os.Mkdir(r.Dir, 0o755),
		os.WriteFile(filepath.Join(r.Dir, run.EventsFile), lines.Bytes(), 0o644))
}

// sleep returns after d, or once ctx has ended.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// Each simulated store must lead to the expected verdict, and leave the expected files in the hunt's directory.
func TestFaultSearchReportsVerdictAndSavesFailures(t *testing.T) {
	lost := run.Result{Verdict: run.Violation, Reason: run.WriteLost}
	busy := run.Result{Verdict: run.Inconclusive, Reason: run.HostBusy}
	unrecovered := []run.Event{
		{T: 3 * second, Type: run.NodesNotRecovered}, {Type: run.StoreFailed, Data: run.Pack(run.FailureData{})},
	}
	losesWrites := func(r search.Round) (run.Result, []run.Event, error) {
		if slices.ContainsFunc(r.Faults, func(f search.Fault) bool { return f.Kind == "power.loss" }) {
			return lost, nil, nil
		}
		return cleanResult, nil, nil
	}
	for _, tt := range []struct {
		name    string
		testbed fakeTestbed
		verdict run.Verdict
		runs    int // minimum number of runs
		// the names of the files that remain in the directory, sorted; only the first names if there are many
		files string
		text  string
	}{
		{
			"a correct store", func(search.Round) (run.Result, []run.Event, error) { return cleanResult, nil, nil },
			run.Pass, 5, "hunt.json", "PASS  no failure found",
		},
		{
			"a store that loses writes", losesWrites, run.Violation, 1, "found-1.svg found-1.yaml hunt.json run-1",
			"shrunk to 1 fault",
		},
		{
			"a failure that does not reproduce", func(r search.Round) (run.Result, []run.Event, error) {
				if r.Again || r.Seed > 1 {
					return cleanResult, nil, nil
				}
				return lost, nil, nil
			},
			run.Inconclusive, 5, "hunt.json run-1 run-1.yaml", "not reproduced in ",
		},
		{
			"a replica difference that further load overwrites", func(r search.Round) (run.Result, []run.Event, error) {
				if r.Again && (r.After > time.Second || len(r.Faults) == 0) {
					return cleanResult, nil, nil
				}
				return run.Result{Verdict: run.Violation, Reason: run.ReplicasDiffer}, nil, nil
			},
			run.Violation, 1, "found-1.svg found-1.yaml hunt.json run-1", "shrunk to 1 fault",
		},
		{
			"a slow recovery on a busy host", func(r search.Round) (run.Result, []run.Event, error) {
				if r.Again || r.Seed > 1 {
					return cleanResult, nil, nil
				}
				return busy, unrecovered, nil
			},
			run.Pass, 5, "hunt.json run-1", "No verdict",
		},
		{
			"a failed recovery on a busy host that also reproduces", func(r search.Round) (run.Result, []run.Event, error) {
				if r.Again {
					return run.Result{Verdict: run.Fail, Reason: run.NotRecovered}, nil, nil
				}
				return busy, unrecovered, nil
			},
			run.Fail, 5, "hunt.json run-1", "stuck-1.yaml",
		},
		{
			"a slow recovery whose repeat loses a write", func(r search.Round) (run.Result, []run.Event, error) {
				switch {
				case r.Again:
					return lost, nil, nil
				case r.Seed > 1:
					return cleanResult, nil, nil
				}
				return busy, unrecovered, nil
			},
			run.Inconclusive, 5, "hunt.json run-1 run-1.yaml", "an ordinary run failed",
		},
		{
			"a store that fails to start once", func(r search.Round) (run.Result, []run.Event, error) {
				if r.Seed > 1 {
					return cleanResult, nil, nil
				}
				return run.Result{Verdict: run.Fail, Reason: run.NeverReady}, nil, nil
			},
			run.Inconclusive, 5, "hunt.json run-1", "No verdict",
		},
		{
			"inconclusive runs during shrinking", func(r search.Round) (run.Result, []run.Event, error) {
				if r.Again && r.After < r.QuietPeriod() {
					return run.Result{Why: "no record"}, nil, nil
				}
				return losesWrites(r)
			},
			run.Violation, 1, "found-1.svg found-1.yaml hunt.json run-1", "shrunk to 1 fault",
		},
		{
			"a store that never recovers", func(search.Round) (run.Result, []run.Event, error) {
				failed := run.Result{Verdict: run.Fail, Reason: run.NotRecovered}
				return failed, []run.Event{exitEvent(2*second, true), unrecovered[1], {T: 90 * second, Type: run.RunEnded}}, nil
			},
			run.Fail, 5, "hunt.json run-1 run-2 run-3 run-4", "runs failed in this way",
		},
		{
			"only inconclusive search runs",
			func(search.Round) (run.Result, []run.Event, error) { return run.Result{Why: "no record"}, nil, nil },
			run.Inconclusive, search.MaxInconclusiveRuns, "hunt.json run-1 run-2 run-3", "no record",
		},
		{
			"a disk that fills during shrinking", func(r search.Round) (run.Result, []run.Event, error) {
				if r.Again && r.After < r.QuietPeriod() {
					return run.Result{}, nil, errors.New("full")
				}
				return losesWrites(r)
			},
			run.Violation, 1, "found-1.yaml hunt.json run-1", "sudo brownout run ",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newTestHunter(tt.testbed, t.TempDir())
				r, stopped := h.Run(t.Context())
				text := screenOf(t, r)
				if r.Verdict() != tt.verdict || r.Runs < tt.runs || !strings.Contains(text, tt.text) {
					t.Errorf("%s, %v; want %s after %d runs, and %q:\n%s", r.Verdict(), stopped, tt.verdict, tt.runs,
						tt.text, text)
				}
				entries, err := os.ReadDir(h.Dir)
				var files []string
				for _, e := range entries {
					files = append(files, e.Name())
				}
				if got := strings.Join(files, " "); err != nil || !strings.HasPrefix(got, tt.files) ||
					(len(r.FailedRecoveries) == 0 && got != tt.files) {
					t.Errorf("left %s, %v; want %s", got, err, tt.files)
				}
			})
		})
	}
}

func TestFaultPlansDoNotDependOnHostLoad(t *testing.T) {
	plans := func(host search.HostUsage) (byRun [6]string, runs int) {
		synctest.Test(t, func(t *testing.T) {
			h := newTestHunter(fakeTestbed(func(r search.Round) (run.Result, []run.Event, error) {
				if int(r.Seed) <= len(byRun) {
					byRun[r.Seed-1] = r.Timeline()
				}
				return cleanResult, nil, nil
			}), t.TempDir())
			h.TimeLimit = 15 * time.Minute
			h.Jobs = 0
			h.Usage = func() search.HostUsage { return host }
			r, _ := h.Run(t.Context())
			runs = r.Runs
		})
		return byRun, runs
	}
	busy, few := plans(search.HostUsage{Busy: 2})
	idle, many := plans(search.HostUsage{Idle: 2})
	if busy != idle || many < 2*few {
		t.Errorf("%d runs on a busy host and %d on an idle one:\n%q\n%q", few, many, busy, idle)
	}
}

// An overlapTestbed notes whether a reproduction began while a run of the search was in progress.
type overlapTestbed struct {
	fakeTestbed
	searchRuns atomic.Int32
	overlapped atomic.Bool
}

func (o *overlapTestbed) Run(ctx context.Context, r search.Round) (run.Result, error) {
	if !r.Again {
		o.searchRuns.Add(1)
		defer o.searchRuns.Add(-1)
	} else if o.searchRuns.Load() > 0 {
		o.overlapped.Store(true)
	}
	return o.fakeTestbed.Run(ctx, r)
}

func TestAFailureIsReproducedDuringTheSearchOnlyWithSpareCPUTime(t *testing.T) {
	idle := search.HostUsage{Idle: 8}
	for host, want := range map[search.HostUsage]bool{{Busy: 8}: false, idle: true} {
		synctest.Test(t, func(t *testing.T) {
			testbed := &overlapTestbed{fakeTestbed: func(search.Round) (run.Result, []run.Event, error) {
				return run.Result{Verdict: run.Violation, Reason: run.WriteLost}, nil, nil
			}}
			h := newTestHunter(testbed, t.TempDir())
			h.Jobs = 0
			h.ContinueAfterFinding = true
			start := time.Now()
			h.Usage = func() search.HostUsage {
				if time.Since(start) < time.Second { // Let several runs start.
					return idle
				}
				return host
			}
			_, _ = h.Run(t.Context()) // The hunt may give up, since every run fails.
			if got := testbed.overlapped.Load(); got != want {
				t.Errorf("%+v: reproduced during the search: %v", host, got)
			}
		})
	}
}

func newTestHunter(testbed search.Testbed, dir string) *Hunter {
	return &Hunter{Generator: NewGenerator(1, threeNodes, supportsAll), Lab: search.Lab{
		Options: search.Options{Dir: dir, TimeLimit: 10 * time.Minute, ShrinkTimeout: 10 * time.Minute, Tries: 3, Jobs: 1},
		Command: "hunt", Testbed: testbed,
		Like: search.Case{Load: builtinLoad, Expect: keyValueExpect, Nodes: threeNodes},
		Log:  func(time.Duration, string) {},
	}}
}

// A search that continues after findings must reproduce a violation while its other runs go on.
func TestViolationIsReproducedWhileTheSearchContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHunter(fakeTestbed(func(r search.Round) (run.Result, []run.Event, error) {
			if r.Seed == 2 {
				<-time.After(10 * time.Minute)
				return cleanResult, nil, nil
			}
			return run.Result{Verdict: run.Violation, Reason: run.WriteLost}, nil, nil
		}), t.TempDir())
		h.ContinueAfterFinding, h.Jobs, h.ShrinkTimeout = true, 2, 0
		began := time.Now()
		r, err := h.Run(t.Context())
		if paused := time.Since(began) - time.Duration(r.SearchTime); err != nil || len(r.Violations) != 1 ||
			paused > 0 {
			t.Errorf("%v; paused for %v: %+v", err, paused, r.Findings)
		}
	})
}

func TestUnreproducibleFailuresDoNotHideARealOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failed uint64 // seed of the search's latest run
		h := newTestHunter(fakeTestbed(func(r search.Round) (run.Result, []run.Event, error) {
			if !r.Again {
				failed = r.Seed
			} else if failed <= search.MaxDismissals+1 {
				return cleanResult, nil, nil
			}
			return run.Result{Verdict: run.Violation, Reason: run.WriteLost}, nil, nil
		}), t.TempDir())
		h.TimeLimit, h.ShrinkTimeout = time.Hour, 0
		r, err := h.Run(t.Context())
		if err != nil || len(r.Violations) != 1 || len(r.Unconfirmed) != 0 {
			t.Fatalf("%v: %d found, %d unconfirmed", err, len(r.Violations), len(r.Unconfirmed))
		}
		if repeats := r.Violations[0].Cause.Repeats; len(repeats) != search.MaxDismissals+1 {
			t.Errorf("the finding has the repeats %v", repeats)
		}
	})
}

// The reproduction must include the faults of the plan that came after the outage began.
func TestReproductionOfAnOutageIncludesFaultsInjectedAfterItBegan(t *testing.T) {
	h := &Hunter{Lab: search.Lab{Log: func(time.Duration, string) {}}, tally: NewCoverageTally()}
	h.Start(0)
	kill := search.Fault{Kind: "process.kill"}
	terminate := search.Fault{At: time.Second, Kind: "process.stop"}
	s := NewSession(search.Case{}, []Plan{{Faults: []search.Fault{kill, terminate}}, {Faults: []search.Fault{kill}}})
	if err := h.recordRun(s, search.Round{},
		search.RunResult{Outcome: search.Outcome{Excused: true, At: int64(warmupTime) + 1}}); err != nil {
		t.Fatal(err)
	}
	if got := h.Report.Pending[0].Cases[0].Faults; len(got) != 2 {
		t.Errorf("the reproduction has %v, want both faults of the first plan", got)
	}
}

func TestReproductionOfAStallWithoutAFollowerClaimsServiceToo(t *testing.T) {
	for _, wasFollowerAway := range []bool{false, true} {
		h := &Hunter{Lab: search.Lab{Log: func(time.Duration, string) {}}, tally: NewCoverageTally()}
		h.Start(0)
		s := NewSession(search.Case{}, []Plan{{Faults: []search.Fault{{Kind: "process.kill"}}}})

		outcome := search.Outcome{Excused: true, At: int64(warmupTime) + 1, WasFollowerAway: wasFollowerAway}
		if err := h.recordRun(s, search.Round{}, search.RunResult{Outcome: outcome}); err != nil {
			t.Fatal(err)
		}

		timeline := h.Report.Pending[0].Cases[0].Timeline()
		if strings.Contains(timeline, "tolerates_follower_loss: true") != wasFollowerAway {
			t.Errorf("a follower was away: %t, but the timeline is %s", wasFollowerAway, timeline)
		}
	}
}
