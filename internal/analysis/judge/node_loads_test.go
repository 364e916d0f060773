package judge

import (
	"fmt"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestNodesAreListedOnlyIfTheyDifferGreatly(t *testing.T) {
	fault := run.Span{Start: 2 * s, End: 6 * s}
	for _, tt := range []struct {
		name   string
		affect func(*history.Op) // a put to n2 during the fault
		want   string
	}{
		{"slightly slower", func(o *history.Op) { o.Return += 10 * ms }, ""},
		{"much slower", func(o *history.Op) { o.Return += 99 * ms }, "n1 0.5 1ms, n2 0.5 100ms, "},
		{"down", func(o *history.Op) { o.Node = "n1" }, "n1 1 1ms, n2 0 0ms, "},
	} {
		j := newSteadyLoad(func(o *history.Op) {
			o.Node = fmt.Sprint("n", 1+o.Due/(10*ms)%2)
			if o.Node == "n2" && o.Kind == history.Put && fault.Contains(o.Due) {
				tt.affect(o)
			}
		}, fault)
		j.rec.Plan.Load.Endpoints = plan.RouteAny

		got := ""
		if loads := timelineEntryMetrics(j.rec, j.res)[0].ByNode; loads != nil {
			for _, n := range loads.Nodes {
				got += fmt.Sprintf("%s %v %dms, ", n.Node, n.Share, n.Latency.P90/ms)
			}
		}
		judgetest.AssertEqual(t, tt.name, got, tt.want)
	}
}
