package judge

import (
	"fmt"
	"strings"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// Limits above which the testbed distorts the measurements too much.
const (
	// maxGeneratorLateness is the maximum p99 of the load generator's own delay in sending operations.
	maxGeneratorLateness = 10 * time.Millisecond
	// maxGeneratorLatenessFraction sets a second limit on that delay, as a fraction of the baseline's p99 latency of
	// puts. The larger of the two limits applies.
	maxGeneratorLatenessFraction = 0.5
	// maxDroppedShare is the maximum fraction of the operations that were due but never sent.
	maxDroppedShare = 0.001
	// maxLinkEmulatorLateness is the maximum p99 of the link emulator's own delay in delivering packets.
	maxLinkEmulatorLateness = 5 * time.Millisecond
)

// Values of run.Load.Verdict.
const (
	loadOK               = "ok"
	loadStarved          = "starved"
	loadWaitedForClients = "waited" // requests waited for free clients, so the load was not an open loop
)

// assessLoad judges whether the load generator kept to its schedule, using the lateness that the generator reported. An
// operation's lateness is the time from when it was due until it was sent or, if no client was free, until it was
// queued. The wait for a free client counts as slowness of the target.
//
// If the report is missing because the run was cut short, lateness is estimated from the operations of the baseline,
// where clients are mostly free. If the generator also recorded when it stalled, each expectation is checked against
// those stalls instead; see [judgement.findInterference].
func assessLoad(rec *record.Record, phases []run.Phase) run.Load {
	out := run.Load{Verdict: loadOK}
	if b := rec.Testbed.LoadStart; b != nil {
		out.OfferedPerS = b.RatePerS
		out.MaxPerS = b.MaxPerS
		out.CapacityClients = b.CapacityClients
		out.CapacityBound = b.CapacityBound
	}
	b, hasBaseline := record.FindPhase(phases, "baseline")
	if l := rec.Testbed.Load; l != nil {
		out.Dropped = l.Dropped
		out.Lateness = latenessQuantiles(l.Lateness)
		if l.Pool != nil {
			out.Retries = l.Pool.Retries
			out.RetriesDenied = l.Pool.RetriesDenied
			out.PoolBound = l.Pool.Bound
			out.PoolClients = l.Pool.Clients
		}
	}
	if out.Lateness.N == 0 {
		var base opstats.Distribution
		for o := range rec.OpsDuring(b.Start, b.End) {
			if hasBaseline && o.Due >= b.Start && o.Due < b.End {
				base.Add(opstats.Latency{NS: o.Call - o.Due})
			}
		}
		out.Lateness = base.Quantiles()
	}
	puts, ok := b.Ops[string(history.Put)]
	if !ok {
		puts = b.Ops[loadmetrics.AllKinds]
	}
	limit := max(maxGeneratorLateness, time.Duration(maxGeneratorLatenessFraction*float64(puts.Response.P99)))
	late := time.Duration(out.Lateness.P99)
	total := int64(rec.MeasuredOps.Len()) + out.Dropped
	out.Waited = clientLimitedPhases(rec, phases)
	_, starvation := progress.FindStarvationInBaseline(rec, phases)
	switch {
	case starvation != "":
		out.Verdict = loadStarved
		out.Why = starvation
	case late > limit && !rec.Testbed.HasStallTimes():
		out.Verdict = loadStarved
		out.Why = fmt.Sprintf("the load generator was late by %s at p99 (limit %s)", quantity.Time(int64(late)),
			quantity.Time(int64(limit)))
	case !rec.Testbed.HasStallTimes() && total > 0 && float64(out.Dropped) > maxDroppedShare*float64(total):
		out.Verdict = loadStarved
		out.Why = fmt.Sprintf("%d of %d scheduled operations were never sent (limit %.1f %%)", out.Dropped, total,
			maxDroppedShare*100)
	case len(out.Waited) > 0:
		out.Verdict = loadWaitedForClients
		out.Why = explainClientLimit(rec, out.Waited, phases)
	}
	return out
}

// isHarderIfSlow reports whether slowness in the period that an expectation measures makes the expectation harder to
// meet, as for an upper limit on latency or a lower limit on throughput.
func isHarderIfSlow(s expect.Expression) bool {
	return strings.HasPrefix(s.Cmp, ">") == (s.Metric.Name == "throughput")
}

func downstreamMetrics(rec *record.Record) *run.Downstream {
	c := rec.Testbed.Cache
	if c == nil {
		return nil
	}
	return &run.Downstream{
		Writes: int64(c.Writes), Failed: int64(c.Failed), Dropped: int64(c.Dropped), Retried: int64(c.Retried),
		Late:     int64(c.Late),
		WaitMean: int64(c.WaitMean), WaitMax: int64(c.WaitMax),
	}
}

func linkEmulatorMetrics(rec *record.Record) run.Wire {
	d := rec.Testbed.LinkEmulator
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
func findTimingProblem(rec *record.Record, res *run.Result) findings.Finding {
	if loss, why := progress.FindStarvationAtUnverifiedFault(rec, res.Faults); why != "" &&
		res.Load.Verdict != loadStarved {
		loss.MarkNoisy(&res.Host, "")
		res.Load.Verdict = loadStarved
		res.Load.Why = why
	}
	switch {
	case res.Load.Verdict == loadStarved:
		return findings.Finding{Reason: run.TestbedLate, Why: "testbed starved: " + res.Load.Why}
	case res.Host.Noise == findings.Unknown:
		return findings.Finding{Reason: run.HostNoiseUnmeasured, Why: res.Host.Why}
	case rec.Testbed.HasStallTimes():
		return findings.Finding{}
	case res.Host.Noise == interference.Noisy:
		return findings.Finding{Reason: run.HostBusy, Why: "host too noisy: " + res.Host.Why}
	case res.Wire.LatenessP99 > int64(maxLinkEmulatorLateness):
		return findings.Finding{Reason: run.TestbedLate, Why: fmt.Sprintf("testbed starved: "+
			"the link emulator delivered packets %s late at p99 (limit %s)",
			quantity.Time(res.Wire.LatenessP99), quantity.Time(int64(maxLinkEmulatorLateness)))}
	}
	return findings.Finding{}
}

func latenessQuantiles(l run.Lateness) run.Quantiles {
	return run.Quantiles{P50: l.P50, P90: l.P90, P99: l.P99, P999: l.P999, Max: l.Max, N: l.N}
}
