package hunt

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"

	"brownout/internal/campaign/search"
	"brownout/internal/campaign/shard"
	"brownout/internal/run"
)

func TestResumedSearchDoesNotReuseSeeds(t *testing.T) {
	for _, old := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var seeds []uint64
			testbed := fakeTestbed(func(r search.Round) (run.Result, []run.Event, error) {
				seeds = append(seeds, r.Seed)
				return cleanResult, nil, nil
			})
			dir, id := t.TempDir(), shard.Identity{Name: "a", Hash: "1"}
			h := newTestHunter(testbed, dir)
			h.Campaign = id
			first, err := h.Run(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if old {
				first.Campaign, first.CoveredCells = shard.Identity{}, nil
				h.Save(ReportFile, first, true)
			}
			h = newTestHunter(testbed, dir)
			if h.Report, err = search.ReadForResume(dir, id, Read); err != nil {
				t.Fatal(err)
			}
			second, err := h.Run(t.Context())
			if err != nil || second.Plans <= first.Plans || second.SearchTime <= first.SearchTime ||
				second.Runs != len(seeds) ||
				len(slices.Compact(slices.Sorted(slices.Values(seeds)))) != len(seeds) {
				t.Errorf("old %v: %v; %d plans, then %d; seeds %v", old, err, first.Plans, second.Plans, seeds)
			}
		})
	}
}

func TestResumeFindsViolationsInInterruptedRuns(t *testing.T) {
	lost := run.Result{Verdict: run.Violation, Reason: run.WriteLost}
	for _, tt := range []struct {
		name     string
		recorded run.Result
		stored   bool // whether the stored report lists the killed run
		want     run.Verdict
	}{
		{"a violation is reproduced", lost, true, run.Violation},
		{"a violation without its plan stays unconfirmed", lost, false, run.Inconclusive},
		{"a run without a violation is removed", run.Result{Verdict: run.Inconclusive}, true, run.Pass},
	} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			var stored Report
			h := newTestHunter(fakeTestbed(func(r search.Round) (run.Result, []run.Event, error) {
				if r.Again {
					return lost, nil, nil
				}
				if stored.Started == nil { // Capture the report that a kill during the first run would leave.
					stored, _, _ = Read(dir)
				}
				return cleanResult, nil, nil
			}), dir)
			if _, err := h.Run(t.Context()); err != nil || stored.Seed != 1 || len(stored.Started) != 1 {
				t.Fatalf("%v; the report during the first run: %+v", err, stored)
			}
			killed := filepath.Join(dir, stored.Started[0].Run)
			err := errors.Join(os.Mkdir(killed, 0o755), os.WriteFile(filepath.Join(killed, run.EventsFile), nil, 0o644),
				run.WriteDocument(filepath.Join(killed, verdictFile), tt.recorded))
			if err != nil {
				t.Fatal(err)
			}
			h = newTestHunter(h.Testbed, dir)
			if tt.stored {
				h.Report = stored
			}
			r, err := h.Run(t.Context())
			_, missing := os.Stat(killed + "-killed")
			kept := missing == nil
			if err != nil || r.Verdict() != tt.want || kept != (tt.want != run.Pass) {
				t.Errorf("%s: %s, %v, kept %t; want %s", tt.name, r.Verdict(), err, kept, tt.want)
			}
		})
	}
}

func TestResumeRejectsReportOfAnotherScenario(t *testing.T) {
	dir := t.TempDir()
	newTestHunter(nil, dir).Save(ReportFile, Report{Campaign: shard.Identity{Name: "a", Version: "v1"}}, true)
	if _, err := search.ReadForResume(dir, shard.Identity{Name: "a", Version: "v2"}, Read); err != nil {
		t.Errorf("a newer version: %v", err)
	}
	if _, err := search.ReadForResume(dir, shard.Identity{Name: "b"}, Read); err == nil ||
		!strings.Contains(err.Error(), "it is a, not b") {
		t.Errorf("another scenario: %v", err)
	}
}

func TestMergeCombinesShardReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dirs []string
		plans := 0
		for i := range 3 {
			h := newTestHunter(fakeTestbed(func(r search.Round) (run.Result, []run.Event, error) {
				if !r.Again && int(r.Seed-1)%3 != i {
					t.Errorf("shard %d has the run with seed %d", i+1, r.Seed)
				}
				if i == 2 {
					return run.Result{Verdict: run.Violation, Reason: run.WriteLost}, nil, nil
				}
				return cleanResult, nil, nil
			}), t.TempDir())
			h.Campaign.Shard = shard.Shard{Index: i + 1, Count: 3}
			r, _ := h.Run(t.Context())
			dirs, plans = append(dirs, h.Dir), plans+r.Plans
		}
		out := t.TempDir()
		merged := func(dirs []string) Report {
			set, err := shard.Gather(dirs, Read)
			if err != nil {
				t.Fatal(err)
			}
			r, err := Merge(set, out)
			if err != nil {
				t.Fatal(err)
			}
			return r
		}
		if r := merged(dirs[:2]); r.Verdict() != run.Inconclusive || r.StopReason != "shard 3 of 3 is missing" {
			t.Errorf("without a shard: %s, %q", r.Verdict(), r.StopReason)
		}
		r := merged(append(dirs, dirs[0]))
		if _, err := os.Stat(filepath.Join(out, "found-1.yaml")); err != nil ||
			r.Verdict() != run.Violation || r.Plans != plans {
			t.Errorf("%s after %d plans, want %d; %v", r.Verdict(), r.Plans, plans, err)
		}
	})
}

func TestResumedSearchReproducesFailureFoundBeforeTheInterruption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		testbed := fakeTestbed(func(search.Round) (run.Result, []run.Event, error) {
			interrupt()
			return run.Result{Verdict: run.Violation, Reason: run.WriteLost}, nil, nil
		})
		dir := t.TempDir()
		if r, err := newTestHunter(testbed, dir).Run(ctx); err != nil || r.Verdict() != run.Inconclusive ||
			len(r.Pending) != 1 {
			t.Fatalf("%s, %v: %+v", r.Verdict(), err, r.Findings)
		}
		h := newTestHunter(testbed, dir)
		h.Report, _, _ = Read(dir)
		if r, err := h.Run(t.Context()); err != nil || len(r.Violations) != 1 || len(r.UnconfirmedOrPending()) > 0 ||
			r.Runs != 1 {
			t.Errorf("%v after %d runs: %+v", err, r.Runs, r.Findings)
		}
	})
}

func TestResumeRemovesUnfinishedRunsOfKilledSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		files := fstest.MapFS{
			"run-97/events.jsonl": {}, "try-9/events.jsonl": {}, "run-98/result.json": {}, "run-99/events.jsonl": {},
			"run-97-notes/mine": {},
		}
		if err := os.CopyFS(dir, files); err != nil {
			t.Fatal(err)
		}
		h := newTestHunter(fakeTestbed(func(search.Round) (run.Result, []run.Event, error) { return run.Result{}, nil, os.ErrClosed }), dir)
		h.Report.InconclusiveRuns = []search.InconclusiveRun{{Run: filepath.Join(dir, "run-99")}}
		_, _ = h.Run(t.Context())
		for name, kept := range map[string]bool{
			"run-97": false, "try-9": false, "run-98": true, "run-99": true, "run-97-notes": true,
		} {
			if _, err := os.Stat(filepath.Join(dir, name)); (err == nil) != kept {
				t.Errorf("%s: %v, want it kept: %v", name, err, kept)
			}
		}
	})
}

// A reportSpy reads the stored report between two runs of a hunt.
type reportSpy struct {
	*Hunter
	t *testing.T
}

func (s reportSpy) Next(running int) *search.Job {
	if stored, _, err := Read(s.Dir); err == nil && stored.Verdict() == run.Pass {
		s.t.Errorf("a kill after run %d would leave a pass", stored.Runs)
	}
	return s.Hunter.Next(running)
}

func TestStoredReportDoesNotPassBetweenRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHunter(fakeTestbed(func(search.Round) (run.Result, []run.Event, error) {
			return cleanResult, nil, nil
		}), t.TempDir())
		if r, err := h.Run(t.Context()); err != nil || r.Verdict() != run.Pass {
			t.Fatalf("%s, %v", r.Verdict(), err)
		}

		h.Report.Running = true // as a resumed search stores it before its first run
		h.Store()
		h.Report.Running = false
		h.Start(0)
		if err := h.RunSearch(t.Context(), reportSpy{h, t}, &h.Report.Findings, 1); err != nil {
			t.Fatal(err)
		}
	})
}
