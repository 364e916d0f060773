package judge

import (
	"fmt"
	"slices"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// doubtHostMemory returns the doubts about processes that ended because the host refused them memory.
func (j *judgement) doubtHostMemory() doubts {
	_, outside := j.findOOMKills()
	return doubts{outside, j.doubtKernelMemory()}
}

func outOfMemoryAt(e run.Event, why string) doubt {
	return doubt{
		Finding:     findings.Finding{Reason: run.NodeEnded, Why: why},
		explains:    nodeExit | hang | noRecovery | incompleteRun,
		span:        since(e.T - record.LateEffectNanos), // the kill may be noticed after the exit
		forbidsPass: true,
	}
}

// findOOMKills returns the first kill at a memory limit that the scenario sets, and the first that the host caused. An
// OOM kill during a fault that itself consumes the memory is ignored.
func (j *judgement) findOOMKills() (declared failure, outside doubt) {
	exhaustsMemory := func(f run.Fault) bool { return record.EffectsOf(f).Any(plan.ExhaustsMemory) }
	limitsMemory := func(f run.Fault) bool { return plan.SubsystemOf(f.Kind) == plan.SubsystemMemory }

	for _, e := range j.rec.Events {
		if e.Type != run.NodeOOM {
			continue
		}
		d, _ := run.Unpack[run.OOMData](e) // the event was validated when it was read
		active := func(matches func(run.Fault) bool) int {
			return slices.IndexFunc(j.res.Faults, func(f run.Fault) bool { return matches(f) && wasActiveAt(f, e) })
		}
		when := "at " + quantity.TimeOffset(e.T)
		if e.T <= 0 {
			when = "before the load"
		}
		switch {
		case active(exhaustsMemory) >= 0:
		case d.Limit > 0 && restartedAfterOOMKill(j.rec, e):
		case (d.Limit == 0 && outside.Why != "") || (d.Limit > 0 && declared.Why != ""):
		case d.Limit == 0:
			why := fmt.Sprintf("a process of %s was OOM-killed %s because the host, or a cgroup around brownout, "+
				"ran out of memory", e.Node, when)
			if d.OuterLimit != "" {
				why += "; the run has " + d.OuterLimit
			}
			outside = outOfMemoryAt(e, why)
		default:
			source := "target.resources.memory"
			if i := active(limitsMemory); i >= 0 {
				source = j.res.Faults[i].ID + " " + j.res.Faults[i].Kind
			} else if j.rec.Plan.Target.Kind == "compose" {
				source = "the compose file or " + source
			}
			victim := "one of its processes was"
			if x := j.rec.Testbed.FirstFailure; x != nil && x.Node == e.Node && x.T-e.T < record.LateEffectNanos {
				victim = "was"
			}
			why := fmt.Sprintf("%s exceeded its memory limit of %.5g MiB (%s) %s and %s OOM-killed%s",
				e.Node, float64(d.Limit)/(1<<20), source, when, victim, j.restartHint(e))
			declared = failureOfExit(e, findings.Finding{Reason: run.MemoryExceeded, Why: why})
		}
	}
	return declared, outside
}

// doubtKernelMemory returns a doubt if the first node crashed while cgroup v1 blocked its allocations. The
// kernel's own allocations for the node then fail instead of waiting, so even the delivery of a signal can kill it.
func (j *judgement) doubtKernelMemory() doubt {
	exit := j.rec.Testbed.FirstFailure
	if exit == nil || exit.Type != run.NodeExited {
		return doubt{}
	}

	for _, f := range j.res.Faults {
		refusesKernelMemory := record.EffectsOf(f).Any(plan.BlocksAllocations) && f.Provider == "cgroup1"
		if refusesKernelMemory && wasActiveAt(f, *exit) {
			caveat := fmt.Sprintf("%s %s can crash a correct program on a host with cgroup v1", f.ID, f.Kind)
			return outOfMemoryAt(*exit, run.WithCaveat(describeUnexpectedExit(*exit), caveat))
		}
	}
	return doubt{}
}

// wasActiveAt reports whether a fault was active on an event's node at about the time of the event.
func wasActiveAt(f run.Fault, e run.Event) bool {
	isOnNode := slices.Contains(f.Site().Nodes, e.Node)
	return isOnNode && f.Start-record.FaultTimeSlackNanos <= e.T && e.T <= f.End+record.LateEffectNanos
}
