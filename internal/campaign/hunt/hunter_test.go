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
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/run"
)

// A model is a bed without nodes: it says what a round comes to, and how its record ends.
type model func(Round) (run.Result, []run.Event, error)

func (model) Source(c Case, _ ...string) ([]byte, error) {
	return []byte("timeline: " + c.timeline()), nil
}

func (m model) Run(_ context.Context, r Round) (run.Result, error) {
	<-time.After(r.Length())
	res, last, err := m(r)
	var events []run.Event
	for _, f := range r.Faults {
		events = append(events, run.Event{Type: run.FaultFired, T: int64(r.Before + f.At)})
	}
	var lines bytes.Buffer
	for _, e := range append(events, last...) {
		err = errors.Join(err, json.NewEncoder(&lines).Encode(e))
	}
	return res, errors.Join(err, os.Mkdir(r.Dir, 0o755), os.WriteFile(filepath.Join(r.Dir, run.EventsFile), lines.Bytes(), 0o644))
}

func TestHunter(t *testing.T) {
	lost := run.Result{Verdict: run.Violation, Reason: run.WriteLost}
	forgetful := func(r Round) (run.Result, []run.Event, error) {
		if slices.ContainsFunc(r.Faults, func(f Fault) bool { return f.Kind == "power.loss" }) {
			return lost, nil, nil
		}
		return sound, nil, nil
	}
	for _, tt := range []struct {
		name    string
		bed     model
		verdict run.Verdict
		runs    int    // at least
		files   string // that are left, from the first on
		text    string
	}{
		{
			"a sound store", func(Round) (run.Result, []run.Event, error) { return sound, nil, nil },
			run.Pass, 6, "hunt.json", "no violation",
		},
		{
			"a store that loses writes", forgetful, run.Violation, 1, "found-1.svg found-1.yaml hunt.json run-1",
			"shrunk to 1 fault",
		},
		{
			"a failure that does not come again", func(r Round) (run.Result, []run.Event, error) {
				if r.Again {
					return sound, nil, nil
				}
				return lost, nil, nil
			},
			run.Violation, 1, "hunt.json run-1", "was not shrunk",
		},
		{
			"tries that cannot be judged", func(r Round) (run.Result, []run.Event, error) {
				if r.Again && r.After < r.quiet() {
					return run.Result{Why: "no record"}, nil, nil
				}
				return forgetful(r)
			},
			run.Violation, 1, "found-1.yaml hunt.json run-1", "failure rate not measured",
		},
		{
			"a store that never comes back", func(Round) (run.Result, []run.Event, error) {
				return sound, []run.Event{exit(2*second, true), {T: 90 * second, Type: run.RunEnded}}, nil
			},
			run.Fail, 6, "hunt.json run-1 run-2 run-3 run-4", "stuck-5.yaml",
		},
		{
			"runs that cannot be judged", func(Round) (run.Result, []run.Event, error) { return run.Result{Why: "no record"}, nil, nil },
			run.Inconclusive, MaxUnjudged, "hunt.json run-1 run-2 run-3", "no record",
		},
		{
			"a disk that fills while a plan is made smaller", func(r Round) (run.Result, []run.Event, error) {
				if r.Again && r.After < r.quiet() {
					return run.Result{}, nil, errors.New("full")
				}
				return forgetful(r)
			},
			run.Violation, 1, "found-1.yaml hunt.json run-1", "brownout run ",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := hunterOn(tt.bed, t.TempDir())
				r, stopped := h.Run(t.Context())
				var text strings.Builder
				r.WriteText(&text)
				if r.Verdict() != tt.verdict || r.Runs < tt.runs || !strings.Contains(text.String(), tt.text) {
					t.Errorf("%s, %v; want %s after %d runs, and %q:\n%s", r.Verdict(), stopped, tt.verdict, tt.runs, tt.text, &text)
				}
				entries, err := os.ReadDir(h.Dir)
				var files []string
				for _, e := range entries {
					files = append(files, e.Name())
				}
				if got := strings.Join(files, " "); err != nil || !strings.HasPrefix(got, tt.files) || len(r.Stuck) == 0 && got != tt.files {
					t.Errorf("left %s, %v; want %s", got, err, tt.files)
				}
			})
		})
	}
}

func hunterOn(bed Testbed, dir string) *Hunter {
	return &Hunter{Generator: NewGenerator(1, Numbered(3), anything), Lab: Lab{
		Options: Options{Dir: dir, For: 10 * time.Minute, Shrink: 10 * time.Minute, Tries: 3, Jobs: 2},
		Command: "hunt", Testbed: bed, Like: Case{Load: clients, Expect: keyValue, Nodes: Numbered(3)}, Log: func(time.Duration, string) {},
	}}
}
