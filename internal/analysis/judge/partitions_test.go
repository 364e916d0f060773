package judge

import (
	"strings"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func assess(r *judgetest.PartitionRun) []run.Partition {
	r.MeasuredOps = history.NewTable(r.Ops)
	return progress.AssessPartitions(r.Record, r.Faults)
}

// While f2 overlaps f1, the two together leave no majority. The expectations consider only their own fault's periods.
func TestExpectationsOnAMajorityJudgeTheLinksOfAllActivePartitions(t *testing.T) {
	r := judgetest.NewPartitionRun()
	r.AddFault(plan.Partition, 20*s, 35*s, "n2>n3")
	r.AddWrites("n1", history.OK, 30*s, 35*s)
	r.AddFault(plan.Partition, 36*s, 37*s, "n1>n2", "n2>n3", "n3>n1")
	r.Plan.Faults[0].Name = "cut"
	j := &judgement{rec: r.Record, res: &run.Result{Partitions: assess(r)}}
	var outcomes []string
	for _, p := range j.res.Partitions {
		outcomes = append(outcomes, string(p.Outcome))
	}
	judgetest.AssertEqual(t, "outcomes", strings.Join(outcomes, " "), "stall no_majority progress no_majority")
	judgetest.AssertEqual(t, "warnings", len(j.stallWarnings()), 1)
	r.Expectations = []record.Expectation{parsedExpectationOf(t, "majority stalls during f1")}
	judgetest.AssertEqual(t, "warnings about an expected stall", len(j.stallWarnings()), 0)
	for text, want := range map[string]run.Verdict{
		"majority makes progress":           run.Fail,
		"majority stalls during cut":        run.Pass,
		"majority stalls during f1":         run.Pass,
		"majority makes progress during f2": run.Pass,
		"majority stalls during f2":         run.Fail,
		"majority makes progress during f3": run.Inconclusive,
	} {
		x := parsedExpectationOf(t, text)
		x.Line = 7
		e := j.evaluate(x)
		judgetest.AssertEqual(t, text+": line", e.Line, 7)
		judgetest.AssertEqual(t, text, e.Verdict, want)
		judgetest.AssertEqual(t, text+" cites writes", strings.Contains(e.Why, "acknowledged"),
			want != run.Inconclusive)
	}
}
