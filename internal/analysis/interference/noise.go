package interference

import (
	"cmp"
	"fmt"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// Values of [run.Noise.Noise].
const (
	Quiet = "quiet"
	Noisy = "noisy"
)

// IsJudged reports whether the measurements of a phase can affect a verdict.
func IsJudged(phase string) bool { return phase != "before" && phase != "warmup" }

// Intervals returns the host's CPU use in all phases.
func (r Recorded) Intervals() (all Intervals) {
	for _, p := range r.Phases {
		all = append(all, p.CPUIntervals...)
	}
	return all
}

// Summary describes the host by the worst phase of each measurement. load is the period of the load.
func (r Recorded) Summary(load run.Span) run.Noise {
	out := run.Noise{Noise: Quiet}
	var busiest, mostStolen Phase
	for _, p := range r.Phases {
		out.CPUPressure = max(out.CPUPressure, orZero(p.CPUPressure))
		out.FsyncP50 = cmp.Or(out.FsyncP50, orZero(p.FsyncP50))
		if !IsJudged(p.Name) {
			continue
		}

		out.TestbedCPU = max(out.TestbedCPU, Intervals(p.CPUIntervals).Mean(load).Host.Testbed)
		if share := orZero(p.ForeignCPU); share > out.ForeignCPU {
			out.ForeignCPU, busiest = share, p
		}

		isPlanned := func(what run.StallKind) bool { return p.Name != "baseline" && r.isPlanned(what, "", load) }
		if share := orZero(p.StolenCPU); share > out.StolenCPU && !isPlanned(run.SupervisorStalled) {
			out.StolenCPU, mostStolen = share, p
		}
		if !isPlanned(SlowDisk) {
			out.DiskStalled = max(out.DiskStalled, orZero(p.DiskStalled))
			out.FsyncMax = max(out.FsyncMax, orZero(p.FsyncMax))
		}
	}
	usage := r.Intervals().Mean(load)
	out.Throttled = usage.Throttled

	markIfAbove := func(source Source, p Phase, share, limit float64, what string) {
		if share > limit && out.Cause == nil {
			out.Noise = Noisy
			out.Why = what + " in " + cmp.Or(p.Name, "the run")
			out.Cause = &run.NoiseCause{
				Metric: sources[source].metric, Period: cmp.Or(p.Name, spanText(p.Span)), Start: p.Start, End: p.End,
				Share: share, Limit: limit,
			}
		}
	}
	markIfAbove(Quota, Phase{Span: load}, out.Throttled, minThrottledShare, describeQuota(usage.Quota, out.Throttled))
	markIfAbove(OtherPrograms, busiest, out.ForeignCPU, noisyOtherProgramsShare, describeOtherPrograms(out.ForeignCPU))
	markIfAbove(Steal, mostStolen, out.StolenCPU, dominantShare, describeSteal(out.StolenCPU))
	return out
}

// MayDistortProbes reports whether the host was busy enough to keep a probe from verifying a fault.
func MayDistortProbes(host run.Noise) bool {
	return host.Noise == Noisy || host.StolenCPU > noisyOtherProgramsShare
}

// CapacityBound returns what made a capacity that was measured under this noise a lower bound, or "".
func CapacityBound(noise run.Noise) run.ClientLimit {
	switch {
	case Distorts(noise.StolenCPU):
		return run.LimitSteal
	case Distorts(waitPerForeignCPU * noise.ForeignCPU):
		return run.LimitBusyHost
	}
	return ""
}

// MarkNoisy records l as the cause of a noisy host, if the host is its source and has no cause yet. expectation is the
// text of the expectation whose verdict is withheld, or "".
func (l Loss) MarkNoisy(host *run.Noise, expectation string) {
	metric := sources[l.Source].metric
	if metric == "" || host.Noise == Noisy {
		return
	}

	host.Noise = Noisy
	host.Why = l.String()
	if expectation != "" {
		host.Why += fmt.Sprintf(", which may have changed the result of %q", expectation)
	}
	host.Cause = &run.NoiseCause{
		Metric: metric, Period: spanText(l.Span), Start: l.Start, End: l.End, Share: l.Measured,
		Expectation: expectation,
	}
}

// ExplainFailure returns why the host may have kept a store from starting or recovering in time, or "". Nodes that
// refused their requests promptly did not lack CPU time.
func ExplainFailure(f *run.FailureData, wasRefusedPromptly bool) (run.Reason, string) {
	type cause struct {
		source Source
		what   string
		share  float64
	}
	cpu := cause{OtherPrograms, "other programs may have held a node's CPUs", waitPerForeignCPU * f.ForeignCPU}
	if f.CPUWait != nil {
		cpu = cause{Starvation, "a node waited for a CPU", *f.CPUWait}
	}
	if f.Stage == run.StageCatchUp { // Ready nodes without load that fill the CPUs are in a loop of their own.
		cpu.share = min(cpu.share, f.ForeignCPU)
	}
	if f.ForeignCPU > noisyOtherProgramsShare {
		cpu.source = OtherPrograms
	}

	stopped := cause{Nodes, "something other than a fault stopped or cut off a node", f.NodeStalled}
	disk := cause{Disk, "the host's disk stalled", f.DiskStalled}
	causes := []cause{
		stopped,
		{Quota, "an outer CPU quota or memory limit throttled brownout", f.Throttled},
		cpu,
		{Steal, "the hypervisor stole the CPUs", f.StolenCPU},
		disk,
		{Supervisor, "brownout itself stalled", f.SupervisorStalled},
	}
	if wasRefusedPromptly {
		causes = []cause{stopped, disk}
	}

	for _, c := range causes {
		if c.share > dominantShare {
			return c.source.Reason(), fmt.Sprintf("%s for %.0f %% of that time (limit %.0f %%)",
				c.what, 100*min(c.share, 1), 100*dominantShare)
		}
	}
	return "", ""
}

func spanText(s run.Span) string {
	return fmt.Sprintf("from %s to %s", quantity.TimeOffset(s.Start), quantity.TimeOffset(s.End))
}
