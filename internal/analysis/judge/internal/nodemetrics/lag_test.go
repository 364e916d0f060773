package nodemetrics

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

func TestUsualLagIsTheLowestJustBeforeTheFirstFault(t *testing.T) {
	r := lagReader{firstFault: 5 * s}
	for i, age := range []int64{0, 400 * ms, 300 * ms, 500 * ms, 0} {
		r.recordUsualAge(3700*ms+int64(i)*400*ms, age)
	}
	judgetest.AssertEqual(t, "allowed age", r.allowedAge(), 500*ms)
}

func TestLeaderHistoryIsBounded(t *testing.T) {
	r := lagReader{delay: 10 * s}
	for i := range int64(1000) {
		r.recordLeader(lagSample{at: i * s, leader: float64(i)})
		r.recordLeader(lagSample{at: i*s + 1, leader: float64(i)})
	}
	judgetest.AssertEqual(t, "length", len(r.leaderHistory), 71)
}

func TestWorstPeriodIsTheFirstWithTheLargestLagOfHalfASecond(t *testing.T) {
	var summary lagSummary
	for i, behindFor := range []int64{499 * ms, 500 * ms, 600 * ms} {
		at := int64(i+1) * 10 * s
		summary.add(lagSample{at: at, lag: 7, behindFor: behindFor})
		summary.add(lagSample{at: at + s, isLevel: true})
	}
	judgetest.AssertEqual(t, "end", summary.worst.end, 21*s)
}

func TestReplicationLineNamesTheReplicasThatLaggedLess(t *testing.T) {
	lagged := func(node string, lag float64) run.ReplicaLag {
		return run.ReplicaLag{ReplicaCatchUp: run.ReplicaCatchUp{Node: node, Unit: "bytes"}, MaxLag: &lag, Behind: &run.Span{End: s}}
	}
	got := describeCaughtUp(nil, []run.ReplicaLag{lagged("n1", 9), lagged("n2", 2048), {}}, nil)
	judgetest.AssertEqual(t, "line", got, "n2 fell 2KiB behind, caught up at 1s (n1 lagged less)")
}

func TestActionEndsAFaultFreePeriod(t *testing.T) {
	rec := &record.Record{Events: []run.Event{{Type: run.FaultFired, T: s}, {Type: run.ActionStarted, T: 2 * s}}}
	judgetest.AssertEqual(t, "end", nextFaultAfter(rec, s), 2*s)
}
