package judge

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// Limits above which the testbed or the host distorts the measurements too much.
const (
	// maxGeneratorLateness is the maximum p99 of the load generator's own delay in sending operations.
	maxGeneratorLateness = 10 * time.Millisecond
	// maxGeneratorLatenessFraction sets a second limit on that delay, as a fraction of the baseline's p99 latency of
	// puts. The larger of the two limits applies.
	maxGeneratorLatenessFraction = 0.5
	// maxDroppedShare is the maximum fraction of the operations that were due but never sent.
	maxDroppedShare = 0.001
	// maxOtherProgramsCPUShare is the share of the CPU time that other programs may use in a phase. Above it, no timing
	// is trusted.
	maxOtherProgramsCPUShare = 0.30
	// busyOtherProgramsCPUShare is the share of the CPU time above which other programs may explain a missed
	// expectation.
	busyOtherProgramsCPUShare = 0.15
	// maxStolenCPUShare is the maximum fraction of the demanded CPU time that the hypervisor may steal. At 0.5, work
	// takes twice as long.
	maxStolenCPUShare = 0.50
	// busyStolenCPUShare is the fraction of the demanded CPU time above which CPU steal may explain a missed
	// expectation.
	busyStolenCPUShare = 0.15
	// maxDiskStalledShare is the maximum fraction of a phase in which the host's disk may stall. More can change a p99.
	maxDiskStalledShare = 0.01
	// maxLinkEmulatorLateness is the maximum p99 of the link emulator's own delay in delivering packets.
	maxLinkEmulatorLateness = 5 * time.Millisecond
)

// Values of run.Load.Verdict and run.Noise.Noise.
const (
	loadOK               = "ok"
	loadStarved          = "starved"
	loadWaitedForClients = "waited" // requests waited for free clients, so the load was not an open loop
	hostQuiet            = "quiet"
	hostNoisy            = "noisy" // If the host's noise was not measured, the value is verdictUnknown.
)

// assessLoad judges whether the load generator kept to its schedule, using the lateness that the generator reported. An
// operation's lateness is the time from when it was due until it was sent or, if no client was free, until it was
// queued. The wait for a free client counts as slowness of the target.
//
// If the report is missing because the run was cut short, lateness is estimated from the operations of the baseline,
// where clients are mostly free. If the generator also recorded when it stalled, each expectation is checked against
// those stalls instead; see [judgement.findDecisiveDisturbance].
func (rec *record) assessLoad(phases []run.Phase) run.Load {
	out := run.Load{Verdict: loadOK}
	if b := rec.testbed.loadStart; b != nil {
		out.OfferedPerS = b.RatePerS
		out.MaxPerS = b.MaxPerS
		out.CapacityClients = b.CapacityClients
		out.CapacityBound = b.CapacityBound
	}
	b, hasBaseline := findPhase(phases, "baseline")
	if l := rec.testbed.load; l != nil {
		out.Dropped = l.Dropped
		out.Lateness = run.Quantiles(l.Lateness)
		if l.Pool != nil {
			out.Retries = l.Pool.Retries
			out.RetriesDenied = l.Pool.RetriesDenied
			out.PoolBound = l.Pool.Bound
			out.PoolClients = l.Pool.Clients
		}
	}
	if out.Lateness.N == 0 {
		var base stats.Hist
		for o := range rec.opsDuring(b.Start, b.End) {
			if hasBaseline && o.Due >= b.Start && o.Due < b.End {
				base.Record(o.Call - o.Due)
			}
		}
		out.Lateness = quantiles(&base)
	}
	puts, ok := b.Ops[string(history.Put)]
	if !ok {
		puts = b.Ops[allKinds]
	}
	limit := max(maxGeneratorLateness, time.Duration(maxGeneratorLatenessFraction*float64(puts.Response.P99)))
	late := time.Duration(out.Lateness.P99)
	total := int64(rec.measuredOps.Len()) + out.Dropped
	out.Waited = rec.clientLimitedPhases(phases)
	starvation, starved := rec.findStarvationInBaseline(phases)
	switch {
	case starved:
		out.Verdict = loadStarved
		out.Why = starvation.why
	case late > limit && !rec.testbed.hasStallTimes():
		out.Verdict = loadStarved
		out.Why = fmt.Sprintf("the load generator was late by %s at p99 (limit %s)", quantity.Time(int64(late)),
			quantity.Time(int64(limit)))
	case !rec.testbed.hasStallTimes() && total > 0 && float64(out.Dropped) > maxDroppedShare*float64(total):
		out.Verdict = loadStarved
		out.Why = fmt.Sprintf("%d of %d scheduled operations were never sent (limit %.1f %%)", out.Dropped, total,
			maxDroppedShare*100)
	case len(out.Waited) > 0:
		out.Verdict = loadWaitedForClients
		out.Why = rec.explainClientLimit(out.Waited, phases)
	}
	return out
}

// diskStallExcuse returns a finding if a stall of the host's disk may explain why the expectation on timing was missed.
// A stall that made the expectation easier to meet does not count. The function applies only to older runs, which
// record stalls per phase.
func (rec *record) diskStallExcuse(p expectation) finding {
	if p.err != nil || p.Kind != expect.Comparison || rec.testbed.hasStallTimes() {
		return finding{}
	}
	for _, h := range rec.testbed.hostPhases {
		if f := valueOrZero(h.DiskStalled); f > maxDiskStalledShare &&
			rec.isJudgedPhaseWithoutFaults(h.phase, plan.LoadsHostDisk) &&
			isHarderIfPhaseIsSlow(p.Expression, h.phase) {
			return finding{run.HostBusy, fmt.Sprintf("the host's disk stalled for %.1f %% of the time %s (more than "+
				"%.0f %%): a probe fsync took %s",
				f*100, phaseText(h.phase), maxDiskStalledShare*100, quantity.Time(valueOrZero(h.FsyncMax)))}
		}
	}
	return finding{}
}

// isHarderIfPhaseIsSlow reports whether a comparison is harder to meet if everything is slower in the given phase.
func isHarderIfPhaseIsSlow(s expect.Expression, phase string) bool {
	favorsFast := isHarderIfSlow(s)
	switch {
	case phase == "baseline" && s.NeedsBaseline(), phase == s.Reference():
		return !favorsFast
	case !favorsFast:
		return false
	case s.Metric.Name == "time_to_recover":
		return phase != "baseline"
	case s.Period.Place == metric.InPhase:
		return s.Period.Name == phase || s.Period.Name == "run"
	}
	return phase == "fault"
}

// isHarderIfSlow reports whether slowness in the period that an expectation measures makes the expectation harder to
// meet, as for an upper limit on latency or a lower limit on throughput.
func isHarderIfSlow(s expect.Expression) bool {
	return strings.HasPrefix(s.Cmp, ">") == (s.Metric.Name == "throughput")
}

// isJudgedPhaseWithoutFaults reports whether a phase affects the verdict, and no fault with one of the effects can
// explain why the host was slow in that phase.
func (rec *record) isJudgedPhaseWithoutFaults(phase string, effects plan.Effects) bool {
	explains := func(f plan.Fault) bool { return f.Effects().Any(effects) }
	return phase == "baseline" || (isJudgedPhase(phase) && !slices.ContainsFunc(rec.plan.Faults, explains))
}

// isJudgedPhase reports whether measurements from a phase affect the verdict.
func isJudgedPhase(phase string) bool { return phase != "before" && phase != "warmup" }

func phaseText(phase string) string {
	if phase == "" {
		return "during the run"
	}
	return "in " + phase
}

func (rec *record) downstreamMetrics() *run.Downstream {
	c := rec.testbed.cache
	if c == nil {
		return nil
	}
	return &run.Downstream{
		Writes: int64(c.Writes), Failed: int64(c.Failed), Dropped: int64(c.Dropped), Retried: int64(c.Retried),
		Late:     int64(c.Late),
		WaitMean: int64(c.WaitMean), WaitMax: int64(c.WaitMax),
	}
}

func (rec *record) linkEmulatorMetrics() run.Wire {
	d := rec.testbed.linkEmulator
	if d == nil {
		return run.Wire{}
	}
	w := run.Wire{
		LatenessP50: d.LatenessP50, LatenessP99: d.LatenessP99, LatenessMax: d.LatenessMax,
		Frames: d.Frames, Lost: int64(d.Lost), Scheduling: d.Scheduling,
	}
	if d.FIFO && w.Scheduling == "" {
		w.Scheduling = "fifo"
	}
	return w
}

// findTimingProblem returns a finding if none of the run's timings can be trusted. If the run recorded when the testbed
// stalled, stalls and host noise are checked for each expectation instead.
func (rec *record) findTimingProblem(res *run.Result) finding {
	if n, ok := rec.findStarvationAtUnverifiedFault(res.Faults); ok && res.Load.Verdict != loadStarved {
		n.markNoisy(&res.Host)
		res.Load.Verdict = loadStarved
		res.Load.Why = n.why
	}
	switch {
	case res.Load.Verdict == loadStarved:
		return finding{run.TestbedLate, "testbed starved: " + res.Load.Why}
	case res.Host.Noise == verdictUnknown:
		return finding{run.HostNoiseUnmeasured, res.Host.Why}
	case rec.testbed.hasStallTimes():
		return finding{}
	case res.Host.Noise == hostNoisy:
		return finding{run.HostBusy, "host too noisy: " + res.Host.Why}
	case res.Wire.LatenessP99 > int64(maxLinkEmulatorLateness):
		return finding{run.TestbedLate, fmt.Sprintf("testbed starved: "+
			"the link emulator delivered packets %s late at p99 (limit %s)",
			quantity.Time(res.Wire.LatenessP99), quantity.Time(int64(maxLinkEmulatorLateness)))}
	}
	return finding{}
}
