package record

import (
	"iter"

	"brownout/internal/analysis/interference"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// This file connects package interference to the run's plan and metrics.

// plannedCauses holds, for each observation, the effects of a fault that can explain it.
var plannedCauses = map[run.StallKind]plan.Effects{
	run.NodeStopped:       plan.EndsProcess | plan.StallsProcess,
	run.NodeFrozen:        plan.EndsProcess | plan.StallsProcess,
	run.NodeThrottled:     plan.StarvesProcess,
	run.NodeUnreachable:   plan.EndsProcess | plan.AltersPackets,
	run.SupervisorStalled: plan.LoadsHostCPU,
	interference.SlowDisk: plan.LoadsHostDisk,
	interference.Election: plan.EndsProcess | plan.StallsProcess | plan.DelaysCode | plan.AltersPackets,
}

// HostMeasurements returns what the run measured about its host, its testbed and its nodes.
func (rec *Record) HostMeasurements() interference.Recorded {
	r := interference.Recorded{
		Load: rec.Testbed.Load, LinkEmulator: rec.Testbed.LinkEmulator, Stalls: rec.Testbed.NodeStalls,
		Planned: func(what run.StallKind, node string, during run.Span) bool {
			return rec.IsFaultActive(node, during, plannedCauses[what])
		},
	}
	for _, h := range rec.Testbed.HostPhases {
		phase := interference.Phase{Name: h.Phase, Span: rec.plannedSpan(h.Phase), HostData: h.HostData}
		r.Phases = append(r.Phases, phase)
	}
	for _, election := range rec.Testbed.Leaders.Elections() {
		r.Elections = append(r.Elections, election.At)
	}
	return r
}

// Interference returns the model of the losses that no fault explains.
func (rec *Record) Interference() *interference.Model { return rec.Index().Interference() }

func (rec *Record) findLosses() *interference.Model {
	recorded := rec.HostMeasurements()
	recorded.Requests = rec.requestLoad()
	return rec.NewModel(recorded.Losses())
}

func (rec *Record) NewModel(losses []interference.Loss) *interference.Model {
	return interference.New(losses, rec.requestLoad())
}

// timedOpsDuring leaves out the requests that only the checks need. They bypass the clients' queue, so beside them a
// standing queue would seem to vanish and return.
func (rec *Record) timedOpsDuring(from, to int64) iter.Seq[*history.Op] {
	return func(yield func(*history.Op) bool) {
		for o := range ConcatOps(rec.MeasuredOps.During(from, to), rec.BackgroundOps.During(from, to)) {
			if !o.IsUntimed() && !yield(o) {
				return
			}
		}
	}
}

func (rec *Record) requestLoad() interference.Load {
	return interference.Load{
		Ops:        rec.timedOpsDuring,
		End:        rec.LoadEnd(),
		Timeout:    int64(rec.Plan.Load.Timeout),
		ClosedLoop: rec.Plan.Load.Closed,
		MayQueue:   !rec.Plan.Load.Closed || rec.Plan.Load.Tool != nil,
	}
}
