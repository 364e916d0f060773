package judge

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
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
func fixResults(rec *record.Record, phases []run.Phase) (out []run.Fix) {
	for _, p := range rec.Plan.Fixes {
		f := run.Fix{
			ID: p.ID, Kind: p.Kind, At: int64(p.At), Nodes: []string{}, Fault: p.Fault, Requested: p.Requested(),
			Measured: map[string]any{}, TookHold: run.EffectUnmeasured,
		}
		readFixEvents(rec, &f)
		out = append(out, f)
	}
	for i := range out {
		until := measureFixEffect(rec, &out[i], out, phases)
		if out[i].Kind == "load.thin" && out[i].Done > 0 {
			verifyLoadReduction(rec, &out[i], until)
		}
	}
	return out
}

// readFixEvents fills in f from the events of that fix.
func readFixEvents(rec *record.Record, f *run.Fix) {
	seen := false
	for _, e := range rec.Events {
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
			f.Measured = record.CloneOrEmpty(e.Measured)
		}
	}
	if !seen {
		f.Why = "the run ended first"
	}
}

// measureFixEffect fills in the client performance in the baseline, before the fix and after the fix. It returns the
// end of the period after the fix.
func measureFixEffect(rec *record.Record, f *run.Fix, all []run.Fix, phases []run.Phase) (until int64) {
	if b, ok := record.FindPhase(phases, "baseline"); ok {
		f.Before = performanceIn(rec, b.Start, b.End)
	}
	slow, hasSlow := record.FindPhase(phases, "fault")
	fixed, hasFixed := record.FindPhase(phases, "fixed")
	// the fix came after the faults had ended
	if after, ok := record.FindPhase(phases, "recovery"); ok && f.At >= after.Start-timeLostToLateHeals(rec, after) {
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
	f.Slow = performanceIn(rec, from, f.At)
	f.Fixed = performanceIn(rec, f.Done, until)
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
	case before.IsTooShort, slow.IsTooShort, fixed.IsTooShort:
	case slow.Throughput <= degradedThroughputFactor*before.Throughput:
		return "throughput", fraction(before.Throughput, slow.Throughput, fixed.Throughput)
	}
	return "", nil
}

// verifyLoadReduction verifies a load.thin fix, which reduces the load. It checks that less load was offered from the
// end of the fix to the time until, and records the outcome in f.
func verifyLoadReduction(rec *record.Record, f *run.Fix, until int64) {
	share := float64(0)
	first := record.AllTime.End // planned time of the first load reduction
	for _, p := range rec.Plan.Fixes {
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
	switch dueBefore, dueAfter := countDue(rec, 0, first), countDue(rec, f.Done, until); {
	case until <= f.Done || dueBefore < minOpsForP99 || dueAfter == 0:
		f.Why = "too few operations to verify it"
	case rec.Plan.Load.Closed:
		clients := countActiveClients(rec, f.Done+int64(rec.Plan.Load.Timeout), until)
		maxClients := max(1, int(share*float64(rec.Plan.Load.Clients)))
		f.Measured = map[string]any{"clients": clients}
		setOutcome(clients <= maxClients, "%d of %d clients stayed active", clients, rec.Plan.Load.Clients)
	default:
		got := float64(dueAfter) / float64(until-f.Done) / (float64(dueBefore) / float64(first))
		if started := rec.Testbed.LoadStart; started != nil && rec.Plan.Load.Entries != nil {
			fullLoad := rec.Plan.Load.Calibrated(started.MaxPerS)
			fullLoad.Thin = nil
			got = float64(dueAfter) / fullLoad.Requested(time.Duration(f.Done), time.Duration(until))
		}
		f.Measured = map[string]any{"percent": math.Round(1000*got) / 10}
		setOutcome(got <= (1+share)/2, "%.0f %% of the full load was scheduled", 100*got)
	}
}

// countDue returns the number of operations that were due in [start, end).
func countDue(rec *record.Record, start, end int64) (n int) {
	for o := range rec.OpsDuring(start, end) {
		if o.Due >= start && o.Due < end {
			n++
		}
	}
	return n
}

// countActiveClients returns the number of clients that called operations in [start, end). A client continues under a
// new id after an unknown outcome, and is counted only once.
func countActiveClients(rec *record.Record, start, end int64) int {
	seen := map[int]bool{}
	renamed := 0
	for o := range rec.OpsDuring(start, end) {
		if o.Call >= start && o.Call < end {
			seen[o.Client] = true
			if o.Outcome != history.OK && o.Outcome != history.Fail {
				renamed++
			}
		}
	}
	return len(seen) - renamed
}

// findUnverifiedFix returns a finding for the first fix that was not verified to have taken effect.
func findUnverifiedFix(fixes []run.Fix) findings.Finding {
	i := slices.IndexFunc(fixes, func(f run.Fix) bool { return f.TookHold != run.EffectVerified })
	if i < 0 {
		return findings.Finding{}
	}

	name := fixes[i].ID + " " + fixes[i].Kind
	if fixes[i].Why != "" {
		name += ": " + fixes[i].Why
	}
	if fixes[i].TookHold == run.EffectAbsent {
		return findings.Finding{Reason: run.FixUnverified, Why: "a fix had no effect: " + name}
	}
	return findings.Finding{Reason: run.FixUnverified, Why: "a fix could not be verified: " + name}
}
