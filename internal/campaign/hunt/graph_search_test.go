package hunt

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/campaign/shard"
	"brownout/internal/run"
)

const (
	stallingGraph = "cut leader -> follower 1"
	slowGraph     = "cut leader <-> follower 1" // the majority makes progress only after 10 s
)

// storeWithStall simulates a store that stalls in stallingGraph, and is slow in slowGraph.
func storeWithStall(r search.Round) (run.Result, []run.Event, error) {
	res := cleanResult
	for i, f := range r.Faults {
		start := int64(r.Before + f.At)
		p := run.Partition{
			Faults: []string{fmt.Sprint("f", i+1)}, Span: run.Span{Start: start, End: start + int64(f.For)},
			Outcome: run.MajorityProgressed, Majority: []string{"n2", "n3"}, Leaders: run.Reigns{{Node: "n1", Term: 7}},
		}
		name := strings.NewReplacer(": [", " ", "]", "").Replace(string(f.Params))
		if name == stallingGraph || (name == slowGraph && f.For < 10*time.Second) {
			p.Outcome = run.MajorityStalled
			p.FinalGap = p.Length()
		}
		res.Partitions = append(res.Partitions, p)
	}
	return res, nil, nil
}

func TestHuntReportsAStallOnlyAfterALongRunAndPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHunter(fakeTestbed(storeWithStall), t.TempDir())
		h.Jobs = 3
		h.TimeLimit = 20 * time.Minute
		h.UseGraphs(Graphs(threeNodes), 14*time.Second)
		r, err := h.Run(t.Context())
		screen := screenOf(t, r)
		if err != nil || r.Verdict() != run.Pass || len(r.Stalls) != 1 || r.Stalls[0].Graph != stallingGraph {
			t.Fatalf("%v, %+v\n%s", err, r.Stalls, screen)
		}
		for _, want := range []string{"stalls in 1 link graph", "35 of 35 link graphs", "n1 (term 7)", "for 28s"} {
			if !strings.Contains(strings.Join(strings.Fields(screen), " "), want) {
				t.Errorf("the screen lacks %q:\n%s", want, screen)
			}
		}
		if slow := r.Graphs.find(slowGraph); slow.Outcome != run.MajorityProgressed || slow.LongTries == 0 {
			t.Errorf("a slow election: %+v", slow)
		}
		for _, path := range []string{r.Stalls[0].File, r.Stalls[0].Run} {
			if _, err := os.Stat(path); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestStallOnABusyHostStaysSuspected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHunter(fakeTestbed(func(r search.Round) (run.Result, []run.Event, error) {
			res, _, _ := storeWithStall(r)
			if p := &res.Partitions[0]; p.Outcome == run.MajorityStalled {
				p.Outcome = run.ProgressUnknown
				p.Reason = run.HostBusy
			}
			return res, nil, nil
		}), t.TempDir())
		h.Generator = NewGenerator(1, threeNodes, func(search.Fault) bool { return false })
		h.UseGraphs(Graphs(threeNodes)[:1], 0)
		r, err := h.Run(t.Context())
		g := r.Graphs.find(stallingGraph)
		if err != nil || r.Stalls != nil || !g.Suspected || g.LongTries != maxGraphTries {
			t.Errorf("%+v, stalls %+v: %v", g, r.Stalls, err)
		}
	})
}

// The runs for graphs must not change a seed's other runs, and a hunt that began without graphs resumes without them.
func TestGraphsLeaveTheOtherPlansOfASeedUnchanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hunt := func(earlier Report, graphs []Graph) (Report, map[string]string) {
			var mu sync.Mutex
			timelines := map[string]string{}
			h := newTestHunter(fakeTestbed(func(r search.Round) (run.Result, []run.Event, error) {
				mu.Lock()
				defer mu.Unlock()
				timelines[r.Label] = fmt.Sprint(r.Seed, r.Timeline())
				return storeWithStall(r)
			}), t.TempDir())
			h.Jobs = 2
			h.TimeLimit = 15 * time.Minute
			h.Report = earlier
			h.UseGraphs(graphs, 0)
			r, _ := h.Run(t.Context())
			return r, timelines
		}
		old, want := hunt(Report{}, nil)
		withGraphs, got := hunt(Report{}, Graphs(threeNodes))
		for _, label := range []string{"run 1", "run 2", "run 3", "run 4"} {
			if got[label] == "" || got[label] != want[label] {
				t.Errorf("%s: %s\nwant %s", label, got[label], want[label])
			}
		}
		if r, _ := hunt(old, Graphs(threeNodes)); r.Graphs != nil {
			t.Errorf("an old hunt resumed with graphs: %+v", r.Graphs)
		}
		graphRuns := withGraphs.Graphs.Runs
		nextRun := fmt.Sprint("run ", withGraphs.Runs-graphRuns+1)
		r, got := hunt(withGraphs, Graphs(threeNodes))
		if len(r.Stalls) != 1 || got[nextRun] == "" || got[fmt.Sprint("graphs ", graphRuns)] != "" {
			t.Errorf("the resumed hunt must continue with %s, and keep its one stall: %+v", nextRun, r.Stalls)
		}
	})
}

func TestShardsDivideTheGraphsAndMergeTheirStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var set shard.Set[Report]
		for i := range 2 {
			h := newTestHunter(fakeTestbed(storeWithStall), t.TempDir())
			h.Generator = NewGenerator(1, threeNodes, func(search.Fault) bool { return false })
			h.Campaign.Shard = shard.Shard{Index: i + 1, Count: 2}
			h.UseGraphs(Graphs(threeNodes), 0)
			r, err := h.Run(t.Context())
			if covered, _ := r.Graphs.count(); err != nil || covered > 18 {
				t.Fatalf("shard %d covered %d graphs: %v", i+1, covered, err)
			}
			set.Parts = append(set.Parts, shard.Part[Report]{Dir: h.Dir, State: r})
		}
		dir := t.TempDir()
		r, err := Merge(set, dir)
		if covered, _ := r.Graphs.count(); err != nil || covered != 35 || len(r.Stalls) != 1 ||
			r.Stalls[0].File != filepath.Join(dir, "stall-1.yaml") {
			t.Errorf("%d graphs covered, stalls %+v: %v", covered, r.Stalls, err)
		}
	})
}

func TestLargerClustersGetEachNamedGraphOnce(t *testing.T) {
	for nodes, want := range map[int]int{2: 0, 4: 11, 5: 11, 6: 12, 7: 11} {
		var names []string
		for _, g := range Graphs(search.NumberedLayout(nodes)) {
			names = append(names, g.Name)
		}
		if got := len(slices.Compact(slices.Sorted(slices.Values(names)))); got != want || len(names) != want {
			t.Errorf("%d nodes: %q, want %d graphs", nodes, names, want)
		}
	}
}
