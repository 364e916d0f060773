package judge

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
)

func mustOpenRecording(t *testing.T, st *fakeRun, res run.Result, queries ...metric.Query) *Recording {
	t.Helper()
	r, err := OpenRecording(t.Context(), st.files(t), res, queries...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
	return r
}

func TestMetricsOfInterleavedRunsExcludeEachOthersTimeSlices(t *testing.T) {
	type outcome struct{ ok, completed, latencies, length, recoveryShown int64 }
	// The run has 50 operations per second and ends at 12 s.
	for _, tt := range []struct {
		name  string
		turns *plan.Turns
		want  outcome
	}{
		{"a continuous load", nil, outcome{200, 200, 200, 4 * s, stats.RecoveryDetectionTime}},
		{
			// The unmeasured first 50 ms of each slice hold three operations. The load's last 1.1 s begin at 8.9 s on
			// the run's clock.
			"the first and the last of four seconds", &plan.Turns{Slice: time.Second},
			outcome{94, 94, 94, 1900 * ms, 3100 * ms},
		},
	} {
		st := newHealthyRun()
		st.plan.Load.Turns = tt.turns
		r := mustOpenRecording(t, st, run.Result{})
		all := metric.Ops{Kind: loadmetrics.AllKinds}
		period := []run.Span{{End: 4 * s}}
		judgetest.AssertEqual(t, tt.name, outcome{
			r.Count(all, period).OK, r.Completed(all, period),
			int64(len(judgetest.TimesOf(r.Latencies(all, false, period)))),
			r.MeasurableTime(period), r.RecoveryConfirmTime,
		}, tt.want)
	}
}

func TestReopenedRunIncludesDroppedOperationsAndLoadChanges(t *testing.T) {
	st := newHealthyRun()
	st.ops = slices.Delete(st.ops, 3, 4)
	st.event(run.LoadEnded).Data = run.Pack(run.LoadData{Dropped: 1, MinStallNS: ms})
	res := run.Result{
		Phases:      []run.Phase{phaseBetween("baseline", s, 5*s)},
		LoadEntries: []run.LoadEntry{{ID: "l1", Start: 8 * s, End: 9 * s, Recovery: 7}},
	}
	r := mustOpenRecording(t, st, res, metric.Query{Metric: metric.Metric{Name: metric.TimeToRecover}})
	judgetest.AssertEqual(t, "failures", r.Count(metric.Ops{Kind: loadmetrics.AllKinds}, []run.Span{{End: s}}).Fail, 1)
	if len(r.Faults) != 1 || r.Faults[0].ID != "l1" || r.Faults[0].Recovery != 0 {
		t.Errorf("entries %+v, want l1 with a recomputed recovery time of 0", r.Faults)
	}
}

// The latencies of the load tool come from the packet capture.
func TestCapturedLatenciesAreNotRestrictedToWholeLoadToolReportingIntervals(t *testing.T) {
	tool := run.Tool{Source: run.FromIntervals, Interval: s, LinkLatency: true}
	st := newLoadToolRun(tool)
	st.ops = append(st.ops, history.Op{
		ID: 9000, Kind: history.ToolRequest, Outcome: history.OK, Return: 7 * ms, Phase: history.Background, Data: "{}",
	})
	r := mustOpenRecording(t, st, run.Result{Load: run.Load{Tool: &tool}})
	judgetest.AssertEqual(t, "latencies",
		judgetest.TimesOf(r.Latencies(metric.Ops{Kind: loadmetrics.AllKinds}, false, []run.Span{{End: s}})),
		[]int64{7 * ms})
}

// The workload's checker derives some metrics, such as delivery latency, and the checker needs the manifest.
func TestOnlyMetricsComputedByTheCheckerRequireTheRunManifest(t *testing.T) {
	for _, tt := range []struct {
		name    string
		metric  metric.Metric
		derived bool
	}{
		{"a scheduled operation", metric.Metric{Name: metric.Mean, Op: "put"}, false},
		{"a background operation", metric.Metric{Name: metric.Mean, Op: string(history.Delivery)}, true},
		{"redeliveries", metric.Metric{Name: metric.Redeliveries}, true},
	} {
		st := newHealthyRun()
		query := metric.Query{Metric: tt.metric}
		judgetest.AssertEqual(t, tt.name, mustOpenRecording(t, st, run.Result{}, query).ScheduledOps().Len(), 600)

		files := st.files(t)
		delete(files, run.ManifestFile)
		r, err := OpenRecording(t.Context(), files, run.Result{}, query)
		if err == nil {
			err = r.Close()
		}
		if (err != nil) != tt.derived {
			t.Errorf("%s without a manifest: error %v, want an error = %v", tt.name, err, tt.derived)
		}
	}
}

func TestOperationsOfARecordedRunCanBeFilteredByKind(t *testing.T) {
	rec := judgetest.RecordEndingAt(s, judgetest.AckedPutOp(1, 2), judgetest.OnTimeOp(history.Get, history.OK, 2, 9),
		judgetest.AckedPutOp(3, 6))
	rec.BackgroundOps.Add(new(judgetest.OnTimeOp(history.Watch, history.OK, 4, 5)))
	r := &Recording{rec: rec}
	period := run.Span{End: s}
	calls := func(kind history.Kind, limit int) (out []int64) {
		for o := range r.Operations(metric.Ops{Kind: string(kind)}, period) {
			out = append(out, o.Call)
			if len(out) == limit {
				break
			}
		}
		return out
	}
	judgetest.AssertEqual(t, "puts", calls(history.Put, 9), []int64{1, 3})
	judgetest.AssertEqual(t, "the first put", calls(history.Put, 1), []int64{1})
	judgetest.AssertEqual(t, "watches", calls(history.Watch, 9), []int64{4})

	latencies := loadmetrics.Latencies(rec, metric.Ops{Kind: "put"}, false, []run.Span{period})
	judgetest.AssertEqual(t, "latencies of puts", judgetest.TimesOf(latencies), []int64{1, 3})
	for ns := range latencies {
		judgetest.AssertEqual(t, "latency of the first put", ns.NS, 1)
		break
	}
}

func TestLatencyOfAFailedOperationCountsAsAtLeastTheTimeout(t *testing.T) {
	r := &Recording{rec: &record.Record{ForCampaign: true, Plan: plan.Plan{Load: plan.Load{Timeout: 100}}}}
	for _, tt := range []struct {
		name    string
		outcome history.Outcome
		service bool
		want    [2]int64 // start and latency
	}{
		{"the latency of a success", history.OK, false, [2]int64{10, 20}},
		{"the service time of a success", history.OK, true, [2]int64{25, 5}},
		{"the latency of a failure", history.Fail, false, [2]int64{10, 115}},
		{"the service time of an unknown outcome", history.Unknown, true, [2]int64{25, 100}},
	} {
		start, latency := r.Latency(&history.Op{Outcome: tt.outcome, Due: 10, Call: 25, Return: 30}, tt.service)
		ns := latency.NS
		judgetest.AssertEqual(t, tt.name, [2]int64{start, ns}, tt.want)
	}
}
