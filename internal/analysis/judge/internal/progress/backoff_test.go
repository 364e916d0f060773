package progress

import (
	"testing"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A stallAfterPartition is a run whose faults end at 20 s, and which then acknowledges no write for a while.
type stallAfterPartition struct {
	cuts      []run.Span
	kind      string
	links     []string
	lostUntil int64 // n2 has lost segments until then
	lostAgain bool  // whether it has them again after one sample
	gap       run.Span
	ops       []history.Op
}

func (r stallAfterPartition) verdict(t *testing.T) string {
	rec := judgetest.NewBareRecord(t, r.ops...)
	rec.Plan.Target = plan.Target{Nodes: 3}
	rec.Nodes = rec.Plan.Layout()
	rec.Testbed.Leaders = []run.LeaderEvent{{Node: "n1", Term: 1}}

	for i, cut := range r.cuts {
		id := "f" + string(rune('1'+i))
		rec.Events = append(rec.Events,
			run.Event{T: cut.Start, Type: run.FaultFired, Fault: id, Kind: r.kind, Nodes: r.links},
			run.Event{T: cut.End, Type: run.FaultHealed, Fault: id})
	}
	rec.Events = append(rec.Events, run.Event{T: 60 * s, Type: run.LoadEnded})

	var samples []run.Sample
	for at := 10 * s; at < 60*s; at += s {
		values := map[string]float64{"peer_lost": 0}
		if at <= r.lostUntil || (r.lostAgain && at > r.lostUntil+s) {
			values["peer_lost"] = 4
		}
		samples = append(samples, run.Sample{T: at, Node: "n2", Source: run.TCPSource, Values: values})
	}
	rec.Fsys = judgetest.TelemetryOf(t, samples...)

	gap := writeGapOf(r.gap.Start, r.gap.End, 100)
	return ShardProgress(rec, gap, []GapTracker{gap}, noWrite).Verdict
}

func TestObservedTCPBackoffIsNoPartOfAHang(t *testing.T) {
	type stall = stallAfterPartition
	for _, tt := range []struct {
		name string
		edit func(*stall)
		want string
	}{
		{"less than 5 s remain", func(*stall) {}, findings.Stalled},
		{"5 s remain", func(r *stall) { r.gap.End = 33 * s }, findings.Hang},
		{"no segment was lost", func(r *stall) { r.lostUntil = 0 }, findings.Hang},
		{"a later loss", func(r *stall) { r.lostUntil, r.lostAgain = 22*s, true }, findings.Hang},
		{"a loss that outlasts any backoff", func(r *stall) { r.lostUntil, r.gap.End = 50*s, 40*s }, findings.Hang},
		{"a short cut", func(r *stall) { r.cuts[0].Start = 18 * s }, findings.Hang},
		{"a short cut that follows another", func(r *stall) {
			r.cuts = []run.Span{{Start: 10 * s, End: 18 * s}, {Start: 18*s + ms, End: 20 * s}}
		}, findings.Stalled},
		{"only the leader was cut off", func(r *stall) { r.links = []string{"n2>n1", "n3>n1"} }, findings.Stalled},
		{"only a follower was cut off", func(r *stall) { r.links = []string{"n1>n2", "n3>n2"} }, findings.Hang},
		{"a fault that loses nothing", func(r *stall) { r.kind = "net.delay" }, findings.Hang},
		{"a write since the heal", func(r *stall) {
			r.gap.Start = 21 * s
			r.ops = []history.Op{judgetest.AckedPutOp(20*s, 20*s+ms)}
		}, findings.Hang},
	} {
		r := stall{
			cuts: []run.Span{{Start: 10 * s, End: 20 * s}}, kind: plan.Partition,
			links:     []string{"n1>n2", "n1>n3", "n2>n3"},
			lostUntil: 28 * s, gap: run.Span{Start: 20*s + ms, End: 32 * s},
		}
		tt.edit(&r)
		judgetest.AssertEqual(t, tt.name, r.verdict(t), tt.want)
	}
}
