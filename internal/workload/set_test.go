package workload

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"brownout/checker"
	"brownout/internal/analysis/judge"
	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/workload/catalog"
)

// setWorkload is an example of a complete workload: clients add unique elements to sets, and the final read must find
// each acknowledged element.
var setWorkload = catalog.Workload{
	Name: "set",
	Ops:  []string{"add", "members"},
	BuildRequest: func(id int64, kind history.Kind, key string) history.Request {
		req := history.Request{Kind: kind, Key: key}
		if kind == "add" {
			req.Data = history.Data(strconv.FormatInt(id, 10))
		}
		return req
	},
	FinalRead: func(key string) history.Request { return history.Request{Kind: "members", Key: key} },
}

// A setChecker checks the set workload. It keeps a copy of every operation in memory, which is acceptable in a short
// test.
type setChecker struct{ ops []history.Op }

func (s *setChecker) Add(op *history.Op) {
	s.ops = append(s.ops, history.Op{
		ID: op.ID, Key: strings.Clone(op.Key), Kind: op.Kind, Outcome: op.Outcome, Phase: strings.Clone(op.Phase),
		Data: op.Data,
	})
}

func (*setChecker) Close() {}

func (s *setChecker) Findings(context.Context, checker.Options) ([]checker.Finding, error) {
	c := checker.Finding{Name: "complete", Main: true, Verdict: checker.OK, Why: "no element lost"}
	c.Evidence.Unit = "acknowledged adds"
	final := map[string][]int64{}
	for _, op := range slices.Backward(s.ops) {
		var element int64
		var members []int64
		if err := op.Data.Decode(&element, &members); err != nil {
			return nil, err
		}
		found, read := final[op.Key]
		switch {
		case op.Outcome != history.OK:
		case op.Phase == "final":
			final[op.Key] = members
		case op.Kind != "add":
		case !read:
			c.Verdict, c.Why = checker.Unknown, op.Key+" has no final read"
			return []checker.Finding{c}, nil
		case !slices.Contains(found, element):
			c.Verdict, c.Why = checker.Illegal, fmt.Sprintf("%s lost element %d", op.Key, element)
			return []checker.Finding{c}, nil
		default:
			c.Evidence.N++
		}
	}
	return []checker.Finding{c}, nil
}

// A setStore is an in-memory store for the set workload. It also acts as its own dialer and client.
type setStore struct {
	mu             sync.Mutex
	sets           map[string][]history.Data
	addCount       int
	addToDrop      int // the store acknowledges the add with this sequence number, but does not apply it
	droppedElement history.Data
	refusedKind    history.Kind
}

func (s *setStore) Dial(context.Context, Cluster) (Client, error) { return s, nil }
func (s *setStore) Close() error                                  { return nil }

func (s *setStore) Do(_ context.Context, req history.Request) history.Reply {
	time.Sleep(3 * time.Millisecond)
	s.mu.Lock()
	defer s.mu.Unlock()
	rep := history.Reply{Outcome: history.OK, Node: "n1"}
	if req.Kind == s.refusedKind {
		rep.Outcome, rep.Err = history.Fail, errors.New("refused")
	} else if req.Kind == "members" {
		text, _ := json.Marshal(s.sets[req.Key])
		rep.Data = history.Data(text)
	} else if s.addCount++; s.addCount == s.addToDrop {
		s.droppedElement = req.Data
	} else {
		s.sets[req.Key] = append(s.sets[req.Key], req.Data)
	}
	return rep
}

// runLoadAndWriteRunDir runs a plan's load against a store and writes the run directory.
func runLoadAndWriteRunDir(t *testing.T, dir string, pl plan.Plan, d Dialer) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	end := pl.Phases[0].End
	spec := Spec{
		ClockZero: clock.MonotonicNow() + int64(10*time.Millisecond), Load: pl.Load, Seed: pl.Seed, End: end,
		SpoolPath: filepath.Join(dir, run.SpoolFile), HistoryPath: filepath.Join(dir, run.HistoryFile),
	}
	var spool bytes.Buffer
	p, err := newPool(t.Context(), spec, d, history.NewRecorder(&spool))
	must(err)
	report, err := p.run(t.Context(), sleepUntil, nil)
	must(err)
	_, err = p.finalReads(t.Context(), d, p.writtenBitmap.keys(), time.Second, nil)
	must(errors.Join(err, p.rec.End(), os.WriteFile(spec.SpoolPath, spool.Bytes(), 0o644), writeHistory(spec)))
	quiet := run.HostData{ForeignCPU: new(0.0), StolenCPU: new(0.0)}
	for name, lines := range map[string][]any{
		run.PlanFile:     {pl},
		run.ManifestFile: {run.Manifest{Schema: run.ManifestSchema}},
		run.EventsFile: {
			run.Event{Type: run.PhaseStarted, Phase: "baseline"},
			run.Event{T: int64(end), Type: run.LoadEnded, Data: run.Pack(report)},
			run.Event{T: int64(end), Type: run.HostNoise, Phase: "baseline", Data: run.Pack(quiet)},
			run.Event{T: int64(end), Type: run.RunEnded},
		},
	} {
		var b bytes.Buffer
		for _, line := range lines {
			must(json.NewEncoder(&b).Encode(line))
		}
		must(os.WriteFile(filepath.Join(dir, name), b.Bytes(), 0o644))
	}
}

// A workload that is added to the tables must run, and be judged by its own checker.
func TestCustomWorkloadRunsEndToEnd(t *testing.T) {
	before := catalog.Workloads
	catalog.Workloads = append(slices.Clone(before), setWorkload)
	kinds := history.Kinds
	history.Kinds = append(slices.Clone(kinds),
		history.KindRow{Kind: "add", Workloads: []string{"set"}},
		history.KindRow{Kind: "members", Workloads: []string{"set"}, Read: true})
	judge.Checkers["set"] = func(judge.CheckerInput) checker.Checker { return &setChecker{} }
	t.Cleanup(func() {
		catalog.Workloads = before
		history.Kinds = kinds
		delete(judge.Checkers, "set")
	})
	pl := plan.Plan{
		Schema: plan.Schema, Seed: 7, Target: plan.Target{Kind: "exec", Nodes: 1},
		Phases: []plan.Phase{{Name: "baseline", End: 2 * time.Second}},
		Expect: []plan.Expectation{{Text: "p50(add) in baseline < 4ms"}},
		Load: plan.Load{
			Kind: "set", Keys: 10, Dist: "uniform", Rate: 200, Clients: 8, Timeout: time.Second,
			Mix: []plan.Share{{Kind: "add", P: 0.7}, {Kind: "members", P: 0.3}},
		},
	}
	for _, tt := range []struct {
		name    string
		store   *setStore
		verdict run.Verdict
		reason  run.Reason
	}{
		{"store is correct", &setStore{}, run.Pass, run.AllChecksPassed},
		{"store loses an element", &setStore{addToDrop: 50}, run.Violation, run.CheckFailed},
		{"store refuses all reads", &setStore{refusedKind: "members"}, run.Inconclusive, run.Undecided},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			tt.store.sets = map[string][]history.Data{}
			synctest.Test(t, func(t *testing.T) { runLoadAndWriteRunDir(t, dir, pl, tt.store) })
			res, err := judge.Judge(t.Context(), os.DirFS(dir), judge.Options{})
			if err != nil || res.Verdict != tt.verdict || res.Reason != tt.reason || len(res.Checks) != 1 {
				t.Fatalf("%s (%s): %s; checks %+v, error %v", res.Verdict, res.Reason, res.Why, res.Checks, err)
			}
			if lost := string(tt.store.droppedElement); lost != "" &&
				!strings.HasSuffix(res.Why, "lost element "+lost) {
				t.Errorf("why = %q, want element %s", res.Why, lost)
			}
			for _, op := range setWorkload.Ops {
				got := res.Phases[0].Ops[op].Response
				if got.N+got.Refused < 50 || (got.N > 0 && got.P50 != int64(3*time.Millisecond)) {
					t.Errorf("latency of %s = %+v, want a p50 of 3 ms in simulated time", op, got)
				}
			}
			ops, _, err := history.ReadFiles(os.DirFS(dir), run.HistoryFile, run.SpoolFile)
			if _, kvErr := checker.Check(t.Context(), ops, checker.Options{}); err != nil || kvErr == nil {
				t.Errorf("the key-value checker accepted a history of sets (reading it: %v)", err)
			}
		})
	}
}
