// Package judgetest builds small records and operations for the tests of the judge.
package judgetest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// NewBareRecord returns a record that holds ops and nothing else. A test sets the plan and the events before it calls
// a method, because the first call builds the record's index.
func NewBareRecord(t *testing.T, ops ...history.Op) *record.Record {
	t.Helper()
	rec := &record.Record{
		Fsys: fstest.MapFS{}, Checker: record.NoopChecker{},
		MeasuredOps: &history.Table{}, BackgroundOps: &history.Table{}, Dropped: &history.Table{},
	}
	t.Cleanup(func() {
		if err := errors.Join(rec.MeasuredOps.Close(), rec.BackgroundOps.Close(), rec.Dropped.Close()); err != nil {
			t.Error(err)
		}
	})
	for i := range ops {
		rec.AddOp(&ops[i])
	}
	return rec
}

// OpSentWhenDue returns an operation that was sent when it was due.
func OpSentWhenDue(kind history.Kind, outcome history.Outcome, call, ret int64) history.Op {
	return history.Op{Key: "k", Kind: kind, Outcome: outcome, Due: call, Call: call, Return: ret, Node: "n1"}
}

// AckedPut returns a successful put.
func AckedPut(due, call, ret int64) history.Op {
	o := OpSentWhenDue(history.Put, history.OK, call, ret)
	o.Due = due
	return o
}

// TelemetryOf returns a run directory whose only file holds the samples.
func TelemetryOf(t *testing.T, samples ...run.Sample) fstest.MapFS {
	t.Helper()
	var file bytes.Buffer
	for _, sample := range samples {
		if err := json.NewEncoder(&file).Encode(sample); err != nil {
			t.Fatal(err)
		}
	}
	return fstest.MapFS{run.TelemetryFile: {Data: file.Bytes()}}
}

func PositionSample(node string, at int64, leader, position float64) run.Sample {
	values := map[string]float64{run.ReplicationLeaderPosition: leader, run.ReplicationPosition: position}
	return run.Sample{T: at, Node: node, Source: run.ReplicationSource, Values: values}
}

func CaughtUpResult(node string, took int64) metric.SeriesValue {
	return metric.SeriesValue{Of: node, Value: float64(took), Low: float64(took), High: float64(took)}
}

var FaultOnN1HealedAt2s = []metric.Fault{{Fault: run.Fault{Nodes: []string{"n1"}, Start: s, End: 2 * s}}}

// OpLine returns the history line of a successful operation. at is both its time in milliseconds and its id.
func OpLine(at int, kind, rest string) string {
	return fmt.Sprintf(`{"op":%d,"client":0,"key":"k1","kind":%q,"outcome":"ok","due_ns":0,"call_ns":%[1]d000000,`+
		`"return_ns":%[1]d000001,"node":"n1",%[3]s}`+"\n", at, kind, rest)
}

const (
	ms = int64(time.Millisecond)
	s  = int64(time.Second)
)

func TimesOf(latencies iter.Seq[opstats.Latency]) (ns []int64) {
	for l := range latencies {
		ns = append(ns, l.NS)
	}
	return ns
}

// These keys hash to the first and to the second shard of a target with two shards.
const (
	KeyOfFirstShard  = "b"
	KeyOfSecondShard = "a"
)

// RecordEndingAt returns a record with the given measured operations, and an empty plan. Its load ends at loadEnd.
func RecordEndingAt(loadEnd int64, ops ...history.Op) *record.Record {
	return &record.Record{
		MeasuredOps: history.NewTable(ops), BackgroundOps: &history.Table{}, Dropped: &history.Table{},
		Events: []run.Event{{T: loadEnd, Type: run.LoadEnded}},
	}
}

// OnTimeOp returns an operation that was sent when it was due.
func OnTimeOp(kind history.Kind, outcome history.Outcome, call, ret int64) history.Op {
	return history.Op{Kind: kind, Outcome: outcome, Due: call, Call: call, Return: ret}
}

func AckedPutOp(call, ret int64) history.Op { return OnTimeOp(history.Put, history.OK, call, ret) }

// FailedOpAt returns an operation that failed with the given error after 1 ms.
func FailedOpAt(kind history.Kind, call int64, text string) history.Op {
	o := OnTimeOp(kind, history.Fail, call, call+ms)
	o.Error = text
	return o
}

// TimedOutPutsAt returns a put for each of the call times. Each put times out after 1 s.
func TimedOutPutsAt(calls ...int64) (ops []history.Op) {
	for _, call := range calls {
		o := OnTimeOp(history.Put, history.Unknown, call, call+s)
		o.Error = "timeout"
		ops = append(ops, o)
	}
	return ops
}

// UnsentPutOp returns a put that was still waiting for a client when the load ended at the time end.
func UnsentPutOp(due, end int64) history.Op {
	return history.Op{Kind: history.Put, Outcome: history.Fail, Due: due, Call: end, Return: end, Error: "not sent"}
}

func AbortedTxnOp(outcome history.Outcome, call, ret int64) history.Op {
	o := OnTimeOp(history.Transact, outcome, call, ret)
	o.Error = history.ErrAborted.Error()
	return o
}

// OpsOnKey returns ops, with each key set to key.
func OpsOnKey(key string, ops ...history.Op) []history.Op {
	for i := range ops {
		ops[i].Key = key
	}
	return ops
}

// HostPhaseWithIntervals returns the host measurements of one phase, which consist of the given CPU intervals.
func HostPhaseWithIntervals(phase string, parts ...run.HostCPUInterval) []record.HostPhaseData {
	return []record.HostPhaseData{{Phase: phase, HostData: run.HostData{CPUIntervals: parts}}}
}

// SaturatedCPUInterval returns an interval in which brownout used three quarters of the CPU time, and none was idle.
func SaturatedCPUInterval(start, end int64) run.HostCPUInterval {
	return run.HostCPUInterval{Span: run.Span{Start: start, End: end}, Use: &run.CPUUse{Testbed: 0.75}}
}

func ContendedCPUInterval(start, end int64, otherPrograms, stolen float64) run.HostCPUInterval {
	return run.HostCPUInterval{Span: run.Span{Start: start, End: end}, ForeignCPU: otherPrograms, StolenCPU: stolen}
}

func StallOf(node string, stall run.StallData) interference.NodeStall {
	return interference.NodeStall{Node: node, StallData: stall}
}

// WithoutStall returns the correction of the whole run for a stall of the nodes, which leaves no backlog.
func WithoutStall(start, end int64) *interference.Correction {
	stall := interference.NewStall(interference.Nodes, run.Span{Start: start, End: end}, "")
	load := interference.Load{Ops: (&history.Table{}).During}
	return interference.New([]interference.Loss{stall}, load).Correct([]run.Span{{End: 100 * s}}, 0.5)
}

// RuntimeSamplesOf returns one sample of a series every second, from 1 s on.
func RuntimeSamplesOf(node, name string, values ...float64) (samples []run.Sample) {
	for i, v := range values {
		samples = append(samples, run.Sample{
			T: int64(i+1) * s, Node: node, Source: run.RuntimeSource, Values: map[string]float64{name: v},
		})
	}
	return samples
}

// NewSmallRecord returns a record with the given measured operations and no events. Its load ends at 8 s, and its
// operations time out after 1 s.
func NewSmallRecord(t *testing.T, ops ...history.Op) *record.Record {
	rec := &record.Record{
		MeasuredOps: history.NewTable(ops), BackgroundOps: &history.Table{},
		Dropped: &history.Table{}, Fsys: fstest.MapFS{},
	}
	rec.Plan.Load.Timeout = time.Second
	rec.Plan.Phases = []plan.Phase{{Name: "recovery", Start: 4 * time.Second, End: 8 * time.Second}}
	t.Cleanup(func() {
		if err := rec.MeasuredOps.Close(); err != nil {
			t.Error(err)
		}
	})
	return rec
}

// OkPutAt returns a successful put that was sent when it was due.
func OkPutAt(due, latency int64) history.Op {
	return history.Op{Kind: history.Put, Outcome: history.OK, Due: due, Call: due, Return: due + latency}
}

// OkPutsEvery10ms returns the successful puts of a load of 100 operations per second in [from, to).
func OkPutsEvery10ms(from, to, latency int64) (ops []history.Op) {
	for due := from; due < to; due += 10 * ms {
		ops = append(ops, OkPutAt(due, latency))
	}
	return ops
}

// LongKeyPutsEvery10ms returns 70 puts that are due from 10 ms on. Their keys are so long that
// [record.Record.SplitForSorting] divides them into two parts, at 650 ms.
func LongKeyPutsEvery10ms(latency int64) []history.Op {
	key := strings.Repeat("k", 16<<10)
	ops := OkPutsEvery10ms(10*ms, 710*ms, latency)
	for i := range ops {
		ops[i].Key = key
	}
	return ops
}

func CollectDueTimes(ops iter.Seq[*history.Op]) (times []int64) {
	for o := range ops {
		times = append(times, o.Due)
	}
	return times
}

// CheckStopsAfterFirst fails the test unless seq yields exactly one value to a caller that wants no more.
func CheckStopsAfterFirst[T any](t *testing.T, seq iter.Seq[T]) {
	t.Helper()
	calls := 0
	seq(func(T) bool {
		calls++
		return false
	})
	if calls != 1 {
		t.Errorf("the iterator yielded %d values to a caller that stopped after the first", calls)
	}
}

// AssertEqual compares two values, including their unexported fields. It ignores rounding errors, and the
// difference between nil and empty.
func AssertEqual[T any](t *testing.T, name string, got, want T) {
	t.Helper()
	allFields := cmp.Exporter(func(reflect.Type) bool { return true })
	if diff := cmp.Diff(want, got, allFields, cmpopts.EquateEmpty(), cmpopts.EquateApprox(1e-12, 0)); diff != "" {
		t.Errorf("%s (-want +got):\n%s", name, diff)
	}
}

// SaturatedByTestbed is the CPU use of a starved testbed, under which a closed-loop load loses half of its time.
var SaturatedByTestbed = run.CPUUse{Testbed: 0.375, Stolen: 0.125}

func CPUIntervalWithUse(from, to int64, use run.CPUUse) run.HostCPUInterval {
	return run.HostCPUInterval{Span: run.Span{Start: from, End: to}, Use: &use}
}

// AddHostPhase adds the host's measurements of one phase to rec, and returns rec.
func AddHostPhase(rec *record.Record, parts ...run.HostCPUInterval) *record.Record {
	rec.Testbed.HostPhases = append(rec.Testbed.HostPhases,
		record.HostPhaseData{HostData: run.HostData{CPUIntervals: parts}})
	return rec
}

// PutsWithTimeouts returns n puts, one every 10 ms from the given time on. timeouts is how many of the first puts timed
// out.
func PutsWithTimeouts(from, n int64, timeouts int) []history.Op {
	ops := OkPutsEvery10ms(from, from+n*10*ms, ms)
	for i := range timeouts {
		ops[i].Outcome = history.Unknown
		ops[i].Error = "timeout"
	}
	return ops
}

func ToolDropAt(due int64) history.Op {
	o := OnTimeOp(history.ToolRequest, history.Fail, due, due)
	o.Error = history.DroppedByToolText
	return o
}

// A PartitionRun is a run of three nodes in which the leader n1 is isolated from 10 s to 30 s. Before an edit, n2 and
// n3 are sent writes and acknowledge none.
type PartitionRun struct {
	*record.Record
	Ops    []history.Op
	Faults []run.Fault
}

func NewPartitionRun() *PartitionRun {
	r := &PartitionRun{Record: RecordEndingAt(40 * s), Ops: []history.Op{AckedPutOp(s, s+ms)}}
	r.Plan.Target = plan.Target{Nodes: 3}
	r.Plan.Load.Endpoints = plan.RouteAny
	r.Nodes = r.Plan.Layout()
	r.Testbed.Leaders = []run.LeaderEvent{{At: -s, Node: "n3", Term: 1}, {Node: "n1", Term: 2}, {At: 12 * s}}
	r.AddFault(plan.Partition, 10*s, 30*s, "n1>n2", "n2>n1", "n1>n3", "n3>n1")
	r.AddWrites("n2", history.Unknown, 10*s, 30*s)
	r.AddWrites("n3", history.Unknown, 10*s, 30*s)
	return r
}

func (r *PartitionRun) AddFault(kind string, start, end int64, nodes ...string) {
	id := "f" + string(rune('1'+len(r.Faults)))
	r.Plan.Faults = append(r.Plan.Faults, plan.Fault{ID: id, Kind: kind})
	r.Faults = append(r.Faults, run.Fault{
		ID: id, Kind: kind, Start: start, End: end, Nodes: nodes, Bit: run.EffectVerified,
	})
}

// AddWrites adds two writes a second through a node.
func (r *PartitionRun) AddWrites(node string, outcome history.Outcome, from, to int64) {
	for at := from; at < to; at += 500 * ms {
		o := OnTimeOp(history.Put, outcome, at, at+ms)
		o.Node = node
		r.Ops = append(r.Ops, o)
	}
}

func (r *PartitionRun) RemoveOps(node string) {
	r.Ops = slices.DeleteFunc(r.Ops, func(o history.Op) bool { return o.Node == node })
}

// StallNode records a stall that no fault explains.
func (r *PartitionRun) StallNode(node string, kind run.StallKind, from, to int64) {
	stall := run.StallData{Span: run.Span{Start: from, End: to}, Kind: kind}
	r.Testbed.NodeStalls = append(r.Testbed.NodeStalls, StallOf(node, stall))
}
