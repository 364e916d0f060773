package judge

import (
	"brownout/internal/analysis/interference"
	"brownout/internal/history"
	"brownout/internal/run"
)

// This file has helpers for tests that build a record directly from a few operations and events.

// These keys hash to the first and to the second shard of a target with two shards.
const (
	keyOfFirstShard  = "b"
	keyOfSecondShard = "a"
)

// recordEndingAt returns a record with the given measured operations, and an empty plan. Its load ends at loadEnd.
func recordEndingAt(loadEnd int64, ops ...history.Op) *record {
	return &record{
		measuredOps: history.NewTable(ops), backgroundOps: &history.Table{}, dropped: &history.Table{},
		events: []run.Event{{T: loadEnd, Type: run.LoadEnded}},
	}
}

// onTimeOp returns an operation that was sent when it was due.
func onTimeOp(kind history.Kind, outcome history.Outcome, call, ret int64) history.Op {
	return history.Op{Kind: kind, Outcome: outcome, Due: call, Call: call, Return: ret}
}

func ackedPutOp(call, ret int64) history.Op { return onTimeOp(history.Put, history.OK, call, ret) }

// failedOpAt returns an operation that failed with the given error after 1 ms.
func failedOpAt(kind history.Kind, call int64, text string) history.Op {
	o := onTimeOp(kind, history.Fail, call, call+ms)
	o.Error = text
	return o
}

// timedOutPutsAt returns a put for each of the call times. Each put times out after 1 s.
func timedOutPutsAt(calls ...int64) (ops []history.Op) {
	for _, call := range calls {
		o := onTimeOp(history.Put, history.Unknown, call, call+s)
		o.Error = "timeout"
		ops = append(ops, o)
	}
	return ops
}

// unsentPutOp returns a put that was still waiting for a client when the load ended at the time end.
func unsentPutOp(due, end int64) history.Op {
	return history.Op{Kind: history.Put, Outcome: history.Fail, Due: due, Call: end, Return: end, Error: "not sent"}
}

func abortedTxnOp(outcome history.Outcome, call, ret int64) history.Op {
	o := onTimeOp(history.Transact, outcome, call, ret)
	o.Error = history.ErrAborted.Error()
	return o
}

// opsOnKey returns ops, with each key set to key.
func opsOnKey(key string, ops ...history.Op) []history.Op {
	for i := range ops {
		ops[i].Key = key
	}
	return ops
}

func phaseBetween(name string, start, end int64) run.Phase {
	return run.Phase{Name: name, Start: start, End: end}
}

// hostPhaseWithIntervals returns the host measurements of one phase, which consist of the given CPU intervals.
func hostPhaseWithIntervals(phase string, parts ...run.HostCPUInterval) []hostPhaseData {
	return []hostPhaseData{{phase, run.HostData{CPUIntervals: parts}}}
}

// saturatedCPUInterval returns an interval in which brownout used three quarters of the CPU time, and none was idle.
func saturatedCPUInterval(start, end int64) run.HostCPUInterval {
	return run.HostCPUInterval{Span: run.Span{Start: start, End: end}, Use: &run.CPUUse{Testbed: 0.75}}
}

func throttledCPUInterval(start, end int64, share float64) run.HostCPUInterval {
	return run.HostCPUInterval{Span: run.Span{Start: start, End: end}, Throttled: share, Quota: "a quota of 1 CPU"}
}

func contendedCPUInterval(start, end int64, otherPrograms, stolen float64) run.HostCPUInterval {
	return run.HostCPUInterval{Span: run.Span{Start: start, End: end}, ForeignCPU: otherPrograms, StolenCPU: stolen}
}

func stallOf(node string, stall run.StallData) interference.NodeStall {
	return interference.NodeStall{Node: node, StallData: stall}
}

// withoutStall returns the correction of the whole run for a stall of the nodes, which leaves no backlog.
func withoutStall(start, end int64) *interference.Correction {
	stall := interference.NewStall(interference.Nodes, run.Span{Start: start, End: end}, "")
	load := interference.Load{Ops: (&history.Table{}).During}
	return interference.New([]interference.Loss{stall}, load).Correct([]run.Span{{End: 100 * s}}, 0.5)
}
