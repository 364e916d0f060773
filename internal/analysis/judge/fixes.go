package judge

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
)

// These thresholds decide whether the fraction of performance that a fix regained is meaningful. A metric must have
// degraded by at least the given factor relative to the baseline, and each period must have enough operations.
const (
	degradedP50Factor        = 1.3
	degradedP99Factor        = 1.5
	degradedThroughputFactor = 0.9

	minOpsForP50 = 20
	minOpsForP99 = 100
)

// fixResults returns the outcome of each planned fix, in the plan's order.
func (rec *record) fixResults(phases []run.Phase) (out []run.Fix) {
	for _, p := range rec.plan.Fixes {
		f := run.Fix{
			ID: p.ID, Kind: p.Kind, At: int64(p.At), Nodes: []string{}, Fault: p.Fault, Requested: p.Requested(),
			Measured: map[string]any{}, TookHold: run.EffectUnmeasured,
		}
		rec.readFixEvents(&f)
		out = append(out, f)
	}
	for i := range out {
		until := rec.measureFixEffect(&out[i], out, phases)
		if out[i].Kind == "load.thin" && out[i].Done > 0 {
			rec.verifyLoadReduction(&out[i], until)
		}
	}
	return out
}

// readFixEvents fills in f from the events of that fix.
func (rec *record) readFixEvents(f *run.Fix) {
	seen := false
	for _, e := range rec.events {
		if e.Fix != f.ID {
			continue
		}
		seen = true
		f.Nodes = append(f.Nodes[:0], e.Nodes...)
		switch e.Type {
		case run.FixApplied:
			f.Done = e.T
			if d, err := run.Unpack[run.FixData](e); err == nil { // skip malformed data
				f.At = d.StartNS
			}
		case run.FixMeasured:
			f.TookHold = cmp.Or(e.Bit, run.EffectUnmeasured)
			f.Why = e.Text
			f.Measured = cloneOrEmpty(e.Measured)
		}
	}
	if !seen {
		f.Why = "the run ended first"
	}
}

// measureFixEffect fills in the client performance in the baseline, before the fix and after the fix. It returns the
// end of the period after the fix.
func (rec *record) measureFixEffect(f *run.Fix, all []run.Fix, phases []run.Phase) (until int64) {
	if b, ok := findPhase(phases, "baseline"); ok {
		f.Before = rec.performanceIn(b.Start, b.End)
	}
	slow, hasSlow := findPhase(phases, "fault")
	fixed, hasFixed := findPhase(phases, "fixed")
	if after, ok := findPhase(phases, "recovery"); ok && f.At >= after.Start { // the fix came after the faults had ended
		fixed = after
		hasFixed = true
		if hasSlow {
			slow = after
		}
	}
	if !hasSlow || !hasFixed || f.Done == 0 {
		return 0
	}
	from := slow.Start
	until = fixed.End
	for _, o := range all {
		switch {
		case o.ID == f.ID:
		case o.At < f.At:
			from = max(from, o.Done)
		case o.At >= f.Done:
			until = min(until, o.At)
		}
	}
	f.Slow = rec.performanceIn(from, f.At)
	f.Fixed = rec.performanceIn(f.Done, until)
	f.Lost, f.Regained = regainedFraction(f.Before, f.Slow, f.Fixed)
	return until
}

// regainedFraction finds the first metric among p50, p99 and throughput that the fault degraded significantly. It
// returns the metric's name, and the fraction of the degradation that the fix undid.
func regainedFraction(before, slow, fixed *run.Pace) (lost string, share *float64) {
	if before == nil || slow == nil || fixed == nil {
		return "", nil
	}
	minOps := min(before.N, slow.N, fixed.N)
	fraction := func(before, slow, fixed float64) *float64 { return new((slow - fixed) / (slow - before)) }
	switch {
	case minOps < minOpsForP50, fixed.P50 == 0: // the latter if all requests were refused
		return "", nil
	case float64(slow.P50) >= degradedP50Factor*float64(before.P50):
		return "p50", fraction(float64(before.P50), float64(slow.P50), float64(fixed.P50))
	case minOps >= minOpsForP99 && float64(slow.P99) >= degradedP99Factor*float64(before.P99):
		return "p99", fraction(float64(before.P99), float64(slow.P99), float64(fixed.P99))
	case slow.Throughput <= degradedThroughputFactor*before.Throughput:
		return "throughput", fraction(before.Throughput, slow.Throughput, fixed.Throughput)
	}
	return "", nil
}

// verifyLoadReduction verifies a load.thin fix, which reduces the load. It checks that less load was offered from the
// end of the fix to the time until, and records the outcome in f.
func (rec *record) verifyLoadReduction(f *run.Fix, until int64) {
	share := float64(0)
	first := allTime.End // planned time of the first load reduction
	for _, p := range rec.plan.Fixes {
		if p.Kind == f.Kind {
			first = min(first, int64(p.At))
		}
		if p.ID == f.ID {
			share = p.Params.Float("to") / 100
		}
	}
	setOutcome := func(verified bool, format string, a ...any) {
		f.TookHold = run.EffectAbsent
		f.Why = fmt.Sprintf(format, a...)
		if verified {
			f.TookHold = run.EffectVerified
		}
	}
	switch dueBefore, dueAfter := rec.countDue(0, first), rec.countDue(f.Done, until); {
	case until <= f.Done || dueBefore < minOpsForP99 || dueAfter == 0:
		f.Why = "too few operations to verify it"
	case rec.plan.Load.Closed:
		clients := rec.countActiveClients(f.Done+int64(rec.plan.Load.Timeout), until)
		maxClients := max(1, int(share*float64(rec.plan.Load.Clients)))
		f.Measured = map[string]any{"clients": clients}
		setOutcome(clients <= maxClients, "%d of %d clients stayed active", clients, rec.plan.Load.Clients)
	default:
		got := float64(dueAfter) / float64(until-f.Done) / (float64(dueBefore) / float64(first))
		if started := rec.testbed.loadStart; started != nil && rec.plan.Load.Entries != nil {
			fullLoad := rec.plan.Load.Calibrated(started.MaxPerS)
			fullLoad.Thin = nil
			got = float64(dueAfter) / fullLoad.Requested(time.Duration(f.Done), time.Duration(until))
		}
		f.Measured = map[string]any{"percent": math.Round(1000*got) / 10}
		setOutcome(got <= (1+share)/2, "%.0f %% of the full load was scheduled", 100*got)
	}
}

// countDue returns the number of operations that were due in [start, end).
func (rec *record) countDue(start, end int64) (n int) {
	for o := range rec.opsDuring(start, end) {
		if o.Due >= start && o.Due < end {
			n++
		}
	}
	return n
}

// countActiveClients returns the number of clients that called operations in [start, end). A client continues under a
// new id after an unknown outcome, and is counted only once.
func (rec *record) countActiveClients(start, end int64) int {
	seen := map[int]bool{}
	renamed := 0
	for o := range rec.opsDuring(start, end) {
		if o.Call >= start && o.Call < end {
			seen[o.Client] = true
			if o.Outcome != history.OK && o.Outcome != history.Fail {
				renamed++
			}
		}
	}
	return len(seen) - renamed
}

// unverifiedFixFinding returns a finding if a fix was not verified to have taken effect.
func unverifiedFixFinding(f *run.Fix) finding {
	name := f.ID + " " + f.Kind
	if f.Why != "" {
		name += ": " + f.Why
	}
	switch f.TookHold {
	case run.EffectVerified:
		return finding{}
	case run.EffectAbsent:
		return finding{run.FixUnverified, "a fix had no effect: " + name}
	}
	return finding{run.FixUnverified, "a fix could not be verified: " + name}
}
