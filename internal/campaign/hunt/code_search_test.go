package hunt

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"brownout/internal/campaign/search"
	"brownout/internal/campaign/shard"
	"brownout/internal/run"
)

func functionOf(f search.Fault) string { return strings.Trim(f.Params.Get("function"), `"`) }

// storeWithFunctions simulates a store whose functions are named after what holding them does.
func storeWithFunctions(r search.Round) (run.Result, []run.Event, error) {
	for _, f := range r.Faults {
		switch functionOf(f) {
		case "exits":
			return cleanResult, []run.Event{exitEvent(int64(r.Before+f.At)+second, false)}, nil
		case "loses":
			return run.Result{Verdict: run.Violation, Reason: run.WriteLost}, nil, nil
		}
	}
	return cleanResult, nil, nil
}

func judgeByName(r search.Round, _ []run.Event) (map[string]holdResult, error) {
	results := map[string]holdResult{}
	for i, f := range r.Faults {
		name, isShort := functionOf(f), f.For == shortHoldLength
		stalls := map[string]bool{"stalls": true, "elects": isShort, "fills": !isShort}[name]
		e := simulateHold(func(_ float64, _, kind string) bool {
			return stalls && kind == "put" && f.Params.Get("on") == roleLeader
		}, "n1", "n2")

		result := e.decide()
		if name == "idle" {
			result = holdResult{outcome: HoldNotReached}
		}
		results[fmt.Sprint("f", i+1)] = result
	}
	return results, nil
}

// huntFunctions resumes a hunt that has learned the functions.
func huntFunctions(t *testing.T, part shard.Shard, functions ...string) (r Report, dir string) {
	h := newTestHunter(fakeTestbed(storeWithFunctions), t.TempDir())
	h.Jobs = 3
	h.Campaign.Shard = part
	h.Generator = NewGenerator(1, threeNodes, func(search.Fault) bool { return false })
	h.Report.Code = &CodeCoverage{}
	for _, name := range functions {
		for _, role := range []string{roleLeader, roleFollower} {
			h.Report.Code.Holds = append(h.Report.Code.Holds, Hold{Function: name, Role: role, Loop: "main"})
		}
	}
	h.UseCode(CodeOptions{Supports: func(search.Fault) bool { return true }})
	h.code.judgeHolds = judgeByName

	r, err := h.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return r, h.Dir
}

func TestHuntReportsWhatHoldingFunctionsDoes(t *testing.T) {
	for _, tt := range []struct {
		functions string
		verdict   run.Verdict
		texts     []string
	}{
		{"stalls elects fills idle", run.Pass, []string{
			"stalls at 2 functions", "stalls on the leader, and 1 more under main", "no put succeeded",
			"leader: 2 stalled, 1 tolerated, 1 not reached", "4 of 4 functions", `tests="9" failures="0" errors="0" skipped="2"`,
		}},
		{"idle", run.Inconclusive, []string{"no function was reached", `errors="1"`}},
		{"exits harmless", run.Pass, []string{"exits on the leader: n2 exited in code-1", "No verdict 2 runs"}},
		{"harmless loses", run.Violation, []string{"shrunk to 1 fault", `function: "loses"`, `failures="1"`}},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, _ := huntFunctions(t, shard.Shard{}, strings.Fields(tt.functions)...)
			var junit strings.Builder
			if err := r.WriteJUnit(&junit); err != nil {
				t.Fatal(err)
			}

			output := screenOf(t, r) + junit.String()
			for _, want := range tt.texts {
				if r.Verdict() != tt.verdict || !strings.Contains(strings.Join(strings.Fields(output), " "), want) {
					t.Fatalf("%s: want %s and %q:\n%s", tt.functions, tt.verdict, want, output)
				}
			}
			for _, stall := range r.Stalls {
				if _, err := os.Stat(stall.Run); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

func TestShardsDivideTheFunctions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var set shard.Set[Report]
		for i := range 2 {
			r, dir := huntFunctions(t, shard.Shard{Index: i + 1, Count: 2}, "stalls", "a", "b", "c", "d")
			set.Parts = append(set.Parts, shard.Part[Report]{Dir: dir, State: r})
		}

		r, err := Merge(set, t.TempDir())
		tried, _ := r.Code.count()
		if err != nil || tried != 5 || len(r.Stalls) != 1 {
			t.Errorf("%d functions, stalls %+v: %v", tried, r.Stalls, err)
		}
	})
}

func TestFunctionsAreVariedAndLoopsComeLast(t *testing.T) {
	hot := run.Stack{Frames: "app.run;app.apply;app.applyOne;app.inlined;runtime.memmove", Origins: "aaaar"}
	samples := []run.StackSample{
		{
			Node: "n2", OnCPU: []run.Stack{hot, hot}, OffCPU: []run.Stack{{Frames: "app.run;raft.Step", Origins: "al"}},
			Goroutines: []run.GoroutineStack{{Stack: run.Stack{Frames: "app.run;grpc.Send", Origins: "al"}}},
		},
		{Node: "jvm", OnCPU: []run.Stack{{Frames: "JVM_Sleep", Origins: "r"}}},
	}
	pools := []nodePool{{[]string{"n1", "n2"}, []string{"n1"}}, {[]string{"jvm"}, []string{"jvm"}}}

	var c CodeCoverage
	c.choose(samples, nil, pools, func(_, name string) string { return strings.TrimSuffix(name, "app.inlined") })
	var got []string
	for _, h := range c.Holds {
		got = append(got, h.Function)
	}
	want := []string{"app.apply", "raft.Step", "app.applyOne", "grpc.Send", "app.run"}
	if !slices.Equal(got, want) || fmt.Sprint(c.Unholdable, c.SkippedNodes) != "[app.inlined] [jvm]" {
		t.Errorf("%+v, want %v", c, want)
	}
}

func TestEachRoleHasItsOwnLoop(t *testing.T) {
	samples := []run.StackSample{
		{Node: "n1", OnCPU: []run.Stack{{Frames: "x/v3.runFollower;x.store", Origins: "aa"}}},
		{Node: "n2", OnCPU: []run.Stack{{Frames: "x.leaderLoop;x.store", Origins: "aa"}}},
	}
	pools := findNodePools(threeNodes, func(string) bool { return true })

	var c CodeCoverage
	c.choose(samples, []run.Event{{Type: run.LeaderChanged, Node: "n2"}}, pools, func(_, name string) string { return name })
	if c.Holds[0].Loop != "x.leaderLoop" || c.Holds[1].Loop != "x/v3.runFollower" {
		t.Errorf("%+v", c.Holds)
	}
}

func TestRolesOfHolds(t *testing.T) {
	for _, tt := range []struct {
		nodes     int
		hasLeader bool
		want      string
	}{{3, true, "[{[n1 n2 n3] [leader follower]}]"}, {3, false, "[{[n1 n2 n3] [n1]}]"}, {1, true, "[{[n1] [n1]}]"}} {
		got := findNodePools(search.NumberedLayout(tt.nodes), func(role string) bool { return tt.hasLeader || role == "n1" })
		if fmt.Sprint(got) != tt.want {
			t.Errorf("%+v: %v", tt, got)
		}
	}
}
