package judge

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/experiment"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// withThreeNodes makes n1 the leader of three replicas, and adds a verified fault from 2 s to 6 s.
func withThreeNodes(kind, site string) judgementEdit {
	return func(j *judgement) {
		j.rec.Plan.Target.Nodes = 3
		j.rec.Nodes = j.rec.Plan.Layout()
		withLeaderFrom(-s, "n1")(j)

		withHealedFault(kind, run.EffectVerified, nil)(j)
		j.res.Faults[0].Nodes = strings.Fields(site)
		j.res.Faults[0].End = 6 * s
	}
}

func withLeaderFrom(at int64, node string) judgementEdit {
	return withRecordedEvent(run.Event{T: at, Type: run.LeaderChanged, Node: node, Data: run.Pack(run.LeaderData{})})
}

func TestOutagesOfTheLeaderAreCountedWithTheirFailovers(t *testing.T) {
	none, one := &run.Failovers{Outages: 1}, &run.Failovers{Outages: 1, Completed: 1}

	for _, tt := range []struct {
		name, kind, site string
		pause            int64
		electedAt        int64
		want             *run.Failovers
	}{
		{"killed", "process.kill", "n1", 0, 3 * s, one},
		{"elected only after the heal", "process.kill", "n1", 0, 6*s + ms, none},
		{"cut off in one direction", "net.partition", "n2>n1 n3>n1", 0, 3 * s, one},
		{"a long pause", "gc.pause", "n1", 500 * ms, 9 * s, none},
		{"a short pause", "gc.pause", "n1", 499 * ms, 9 * s, nil},
		{"a short pause with a failover", "gc.pause", "n1", 100 * ms, 3 * s, one},
		{"a follower", "process.kill", "n2", 0, 9 * s, nil},
		{"one of its links", "net.partition", "n1>n2 n2>n1", 0, 9 * s, nil},
		{"its clients", "net.partition", "client>n1", 0, 9 * s, nil},
		{"no majority", "process.kill", "n1 n2", 0, 9 * s, nil},
		{"restarted with another clock", "clock.offset", "n1", 0, 3 * s, nil},
		{"only slow", "net.delay", "n1>n2 n1>n3", 0, 9 * s, nil},
	} {
		j := newPassingJudgement(t, withThreeNodes(tt.kind, tt.site), withLeaderFrom(tt.electedAt, "n3"))
		j.res.Faults[0].Requested = map[string]any{"length_ns": tt.pause}
		judgetest.AssertEqual(t, tt.name, countFailovers(j), tt.want)
	}
}

// countFailovers returns only the counts.
func countFailovers(j *judgement) *run.Failovers {
	counts := experiment.CountFailovers(j.rec, j.res.Faults)
	if counts != nil {
		counts.List = nil
	}
	return counts
}

// withPuts replaces the history by a put every 10 ms for 8 s, which edit may change.
func withPuts(t *testing.T, edit func(*history.Op)) judgementEdit {
	return func(j *judgement) {
		ops := judgetest.OkPutsEvery10ms(0, 8*s, ms)
		for i := range ops {
			edit(&ops[i])
		}
		j.rec = judgetest.NewSmallRecord(t, ops...)
	}
}

func TestFailoverNeedsAWriteWithoutTheOldLeader(t *testing.T) {
	for name, tt := range map[string]struct {
		edit      func(*history.Op)
		completed int
	}{
		"the successor acknowledges":   {func(o *history.Op) { o.Node = "n3" }, 1},
		"only the old leader does":     {func(o *history.Op) { o.Node = "n1" }, 0},
		"the successor serves nothing": {func(o *history.Op) { o.Node, o.Outcome = "n3", history.Fail }, 0},
		"it waits for the old leader":  {func(o *history.Op) { o.Node, o.Return = "n3", max(o.Return, 6*s) }, 0},
		"the load only reads":          {func(o *history.Op) { o.Kind, o.Value = history.Get, nil }, 1},
	} {
		j := newPassingJudgement(t,
			withPuts(t, tt.edit), withThreeNodes("net.partition", "n1>n2 n1>n3"), withLeaderFrom(3*s, "n3"))
		judgetest.AssertEqual(t, name, countFailovers(j), &run.Failovers{Outages: 1, Completed: tt.completed})
	}
}

func TestReturnOfTheOnlyNodeThatServesIsNoFailover(t *testing.T) {
	for n1Serves, completed := range map[bool]int{true: 1, false: 0} {
		edit := func(o *history.Op) {
			o.Node = "n3"
			if s <= o.Call && o.Call < 3*s {
				o.Node = "n1"
				o.Outcome = map[bool]history.Outcome{true: history.OK, false: history.Fail}[n1Serves && o.Call < 2*s]
			}
		}
		j := newPassingJudgement(t, withPuts(t, edit), withThreeNodes("process.pause", "n1"),
			withLeaderFrom(0, "n3"), withLeaderFrom(s, "n1"), withLeaderFrom(3*s, "n3"))
		judgetest.AssertEqual(t, "failovers", countFailovers(j), &run.Failovers{Outages: 1, Completed: completed})
	}
}

func TestPacketLossIsAnOutageOnlyIfTheLeaderDidNotServeThroughIt(t *testing.T) {
	for outcome, want := range map[history.Outcome]*run.Failovers{history.OK: nil, history.Unknown: {Outages: 1}} {
		edit := func(o *history.Op) { o.Outcome = outcome }
		j := newPassingJudgement(t, withPuts(t, edit), withThreeNodes("net.loss", "n1>n2 n1>n3"))
		j.res.Faults[0].Requested = map[string]any{"percent": 30.0}
		judgetest.AssertEqual(t, string(outcome), countFailovers(j), want)
	}
}

func TestOnlyANewLeaderOfTheSameShardIsAFailover(t *testing.T) {
	ofSecondShard := func(at int64, node string) judgementEdit {
		data := run.Pack(run.LeaderData{Shard: new(1)})
		return withRecordedEvent(run.Event{T: at, Type: run.LeaderChanged, Node: node, Data: data})
	}
	missedProbe := withLeaderFrom(s, "")

	j := newPassingJudgement(t,
		withThreeNodes("process.kill", "n1"), ofSecondShard(0, "n2"), missedProbe, ofSecondShard(3*s, "n3"))
	judgetest.AssertEqual(t, "failovers", countFailovers(j), &run.Failovers{Outages: 1})
}

func TestRunWithoutAFailoverPassesOnlyIfItNeedsNone(t *testing.T) {
	for _, tt := range []struct {
		needsFailover bool
		counts        *run.Failovers
		want          run.Reason
	}{
		{true, &run.Failovers{Outages: 9}, run.NoFailover},
		{true, &run.Failovers{Outages: 9, Completed: 1}, run.AllChecksPassed},
		{true, nil, run.NoFailover},
		{false, &run.Failovers{Outages: 9}, run.AllChecksPassed},
	} {
		j := newPassingJudgement(t)
		j.rec.Plan.NeedsFailover = tt.needsFailover
		j.res.Failovers = tt.counts

		j.decideVerdict()
		judgetest.AssertEqual(t, j.res.Why, j.res.Reason, tt.want)
	}
}

func TestFaultOnAStoreThatHadStoppedForGoodIsNoPass(t *testing.T) {
	for _, tt := range []struct {
		name, kind          string
		stalledAt, stallEnd int64 // the fault lasts from 2 s to 6 s
		earlierFaultEnd     int64
		want                run.Reason
	}{
		{"stopped before the fault", "net.delay", s, 10 * s, 500 * ms, run.NoProgress},
		{"stopped only just before", "net.delay", s + ms, 10 * s, 500 * ms, run.AllChecksPassed},
		{"resumed", "net.delay", s, 7 * s, 500 * ms, run.AllChecksPassed},
		{"another fault explains it", "net.delay", s, 10 * s, s + ms, run.AllChecksPassed},
		{"nodes may be left down", "process.kill", s, 10 * s, 500 * ms, run.AllChecksPassed},
	} {
		j := newPassingJudgement(t, withThreeNodes(tt.kind, "n1"))
		j.rec.Plan.Phases = []plan.Phase{{Name: "fault", End: 10 * time.Second}}
		earlier := j.res.Faults[0]
		earlier.Start, earlier.End = ms, tt.earlierFaultEnd
		j.res.Faults = append(j.res.Faults, earlier)
		j.res.Progress = run.Progress{Verdict: findings.Stalled, Start: tt.stalledAt, End: tt.stallEnd}

		got := cmp.Or(experiment.FindFaultAfterCollapse(j.rec, j.res).Reason, run.AllChecksPassed)
		judgetest.AssertEqual(t, tt.name, got, tt.want)

		j.res.Progress.Verdict = findings.Unknown
		judgetest.AssertEqual(t, tt.name+", if in doubt", experiment.FindFaultAfterCollapse(j.rec, j.res).Why, "")
	}
}
