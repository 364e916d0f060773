package judge

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// These are the tolerances for verifying a load entry, which is a change of the load that the timeline schedules.
const (
	// loadEntryTolerance is the allowed relative error of the number of operations over the whole entry.
	loadEntryTolerance = 0.03
	// perSecondTolerance is the allowed relative error of the number of operations in one second. A stall of 100 ms can
	// move that fraction of the operations into the next second.
	perSecondTolerance = 0.10
	// shareTolerance is the allowed absolute error of a fraction of the operations, in addition to its sampling error.
	shareTolerance = 0.01
	// hotKeyShareName names the fraction of the operations that use the hot key, in tallies and messages.
	hotKeyShareName = "hot key"
)

// verifyLoadEntries verifies the plan's load entries against the history.
func verifyLoadEntries(rec *record.Record, phases []run.Phase) (out []run.LoadEntry) {
	load, end := rec.Plan.Load, rec.LoadEnd()
	if b := rec.Testbed.LoadStart; b != nil {
		load = load.Calibrated(b.MaxPerS)
	}
	for i, p := range load.Entries {
		e := run.LoadEntry{
			ID: p.ID, Name: p.Name, Requested: rec.Plan.Load.Entries[i].Text(), Verified: run.EffectUnmeasured,
			Seconds: []run.LoadSecond{}, Why: "the run ended before it started",
		}
		if rec.Testbed.LoadStart != nil && int64(p.Start) < end {
			e.Start, e.End = int64(p.Start), min(int64(p.End), end)
			verifyLoadEntry(rec, &e, load, p)
		}
		out = append(out, e)
	}
	return withRecoveryTimes(rec, out, phases)
}

// withRecoveryTimes returns a copy of entries in which Recovery is the time from each entry's end until the clients
// were back at the baseline.
func withRecoveryTimes(rec *record.Record, entries []run.LoadEntry, phases []run.Phase) []run.LoadEntry {
	if entries == nil {
		return nil
	}
	entries = slices.Clone(entries)
	var ended []loadmetrics.PendingRecoveryTime
	for i := range entries {
		e := &entries[i]
		e.Recovery = -1
		if e.End > e.Start {
			ended = append(ended, loadmetrics.PendingRecoveryTime{End: e.End, RecoveryTime: &e.Recovery})
		}
	}
	loadmetrics.SetRecoveryTimes(rec, ended, phases)
	return entries
}

// A loadEntryTally counts the operations of a load entry.
type loadEntryTally struct {
	start, end int64
	seconds    []struct{ requested, offered, sent float64 }
	requested  map[string]float64 // requested operations by kind, and those on the hot key under [hotKeyShareName]
	observed   map[string]float64
	kinds      []string // of the whole load
	due        float64  // number of operations that were due during the entry
}

// secondIndex returns the index in t.seconds of the second that contains at, or -1.
func (t *loadEntryTally) secondIndex(at int64) int {
	if at < t.start || at >= t.end {
		return -1
	}
	return min(int((at-t.start)/1e9), len(t.seconds)-1)
}

// addRequested adds up the operations that the load's schedule requests during the entry.
func (t *loadEntryTally) addRequested(load plan.Load) {
	schedule := load.Schedule(time.Duration(t.start))
	for slot := schedule.Next(); int64(slot.Start) < t.end; slot = schedule.Next() {
		from, to := int64(slot.Start), min(int64(slot.End), t.end)
		cut := min(to, t.start+((from-t.start)/1e9+1)*1e9)
		t.seconds[t.secondIndex(from)].requested += slot.Rate * float64(cut-from) / 1e9
		t.seconds[t.secondIndex(to-1)].requested += slot.Rate * float64(to-cut) / 1e9
		t.addRequestedShares(load, slot, slot.Rate*float64(to-from)/1e9)
	}
}

// addRequestedClosedLoop is like addRequested for a closed loop. A closed loop has no target rate, so the operations
// that actually occurred in each slot of the schedule count as requested.
func (t *loadEntryTally) addRequestedClosedLoop(load plan.Load, ops iter.Seq[*history.Op]) {
	schedule := load.Schedule(time.Duration(t.start))
	slot := schedule.Next()
	for o := range ops {
		i := t.secondIndex(o.Due)
		if i < 0 || o.ID >= history.RetryIDStep {
			continue
		}
		for int64(slot.End) <= o.Due {
			slot = schedule.Next()
		}
		t.seconds[i].requested++
		t.addRequestedShares(load, slot, 1)
	}
}

// addRequestedShares divides ops, the number of operations requested in one [plan.Slot], among the operation kinds and
// the hot key.
func (t *loadEntryTally) addRequestedShares(load plan.Load, slot plan.Slot, ops float64) {
	hot := load.Hot
	for _, l := range slot.Layers {
		if l.Dist != "" {
			hot += l.Severity * (l.Hot - hot)
		}
	}
	t.requested[hotKeyShareName] += ops * hot

	if t.kinds == nil {
		t.kinds = load.Kinds()
	}
	for _, kind := range t.kinds {
		t.requested[kind] += ops * load.ShareOf(kind, slot)
	}
}

// add counts o if it is the first attempt of an operation. stalls are the load generator's stalls, sorted by time. An
// operation that was due during a stall counts as offered at the end of the stall. A wait for a free client is ignored,
// because it is part of the target's latency.
func (t *loadEntryTally) add(o *history.Op, stalls []run.Span) {
	if o.ID >= history.RetryIDStep {
		return
	}
	offered := o.Due
	i, _ := slices.BinarySearchFunc(stalls, o.Due,
		func(s run.Span, at int64) int { return cmp.Compare(s.End, at) })
	if i < len(stalls) && stalls[i].Start <= o.Due {
		offered = min(stalls[i].End, o.Call)
	}
	if i := t.secondIndex(offered); i >= 0 {
		t.seconds[i].offered++
	}
	if i := t.secondIndex(o.Call); i >= 0 && !opstats.IsUnsent(o) {
		t.seconds[i].sent++
	}
	if t.secondIndex(o.Due) >= 0 {
		t.due++
		t.observed[string(o.Kind)]++
		if o.Key == plan.HotKey {
			t.observed[hotKeyShareName]++
		}
	}
}

// verifyLoadEntry compares the operations in the history with those that the load entry p requests, and records the
// rates and the outcome in e.
func verifyLoadEntry(rec *record.Record, e *run.LoadEntry, load plan.Load, p plan.LoadEntry) {
	t := loadEntryTally{start: e.Start, end: e.End, requested: map[string]float64{}, observed: map[string]float64{}}
	t.seconds = make([]struct{ requested, offered, sent float64 }, max(1, (e.End-e.Start)/1e9))
	if load.Source().Scheduled {
		t.addRequested(load)
	} else {
		t.addRequestedClosedLoop(load, rec.OpsDuring(e.Start, e.End))
	}
	var stalls []run.Span
	if rec.Testbed.Load != nil {
		stalls = rec.Testbed.Load.Stalls
	}
	for o := range rec.OpsDuring(e.Start, e.End) {
		t.add(o, stalls)
	}
	rates := func(from, to int64, requested, offered, sent float64) run.LoadRates {
		s := float64(max(loadmetrics.OfferedTime(rec, to)-loadmetrics.OfferedTime(rec, from), 1)) / 1e9
		return run.LoadRates{RequestedPerS: requested / s, OfferedPerS: offered / s, SentPerS: sent / s}
	}
	var requested, offered, sent float64
	var mismatch string
	for i, s := range t.seconds {
		from, to := e.Start+int64(i)*1e9, e.Start+int64(i+1)*1e9
		if i == len(t.seconds)-1 {
			to = e.End
		}
		second := run.LoadSecond{Start: from, LoadRates: rates(from, to, s.requested, s.offered, s.sent)}
		e.Seconds = append(e.Seconds, second)
		requested += s.requested
		offered += s.offered
		sent += s.sent
		if off := math.Abs(s.offered - s.requested); off > 1 { // ignore rounding to whole operations
			e.Deviation = max(e.Deviation, off/max(s.requested, 1))
		}
		if mismatch == "" && !withinTolerance(s.offered, s.requested, perSecondTolerance) {
			mismatch = describeRates(second.LoadRates) + " in the second from " + quantity.TimeOffset(from)
		}
	}
	e.LoadRates = rates(e.Start, e.End, requested, offered, sent)
	if mismatch == "" && !withinTolerance(offered, requested,
		max(loadEntryTolerance, perSecondTolerance/float64(len(t.seconds)))) {
		mismatch = describeRates(e.LoadRates)
	}
	if mismatch != "" {
		mismatch += ": the load generator fell behind, or its queue was full; use a lower rate"
	}
	mismatch = cmp.Or(mismatch, t.verifyShares(e, p, requested))
	switch {
	case e.End < int64(p.End):
		e.Why = "the run ended before the entry did"
	case loadmetrics.OfferedTime(rec, e.End) == loadmetrics.OfferedTime(rec, e.Start):
		e.Why = "the entry lies within time slices of the other run of the comparison; use a longer entry"
	case mismatch != "":
		e.Verified = run.EffectAbsent
		e.Why = mismatch
	case t.due == 0 && !p.Idle:
		e.Why = "no operation was due during the entry; use a longer entry or a higher rate"
	case load.Closed:
		e.Verified = run.EffectVerified
		e.Why = fmt.Sprintf("%.0f operations in a closed loop", t.due)
	default:
		e.Verified = run.EffectVerified
		e.Why = fmt.Sprintf("%s, within %.1f %% in each second", describeRates(e.LoadRates), 100*e.Deviation)
	}
}

// withinTolerance reports whether offered is within a relative tolerance of requested. It allows two more operations,
// which can fall on either side of a boundary at random.
func withinTolerance(offered, requested, tolerance float64) bool {
	return math.Abs(offered-requested) <= tolerance*requested+2
}

func describeRates(r run.LoadRates) string {
	return fmt.Sprintf("offered %.0f/s (requested %.0f/s)", r.OfferedPerS, r.RequestedPerS)
}

// verifyShares compares the operation mix and the hot key's fraction with what the load entry p requests, and records
// both values in e. It returns a description of the first mismatch, or "".
func (t *loadEntryTally) verifyShares(e *run.LoadEntry, p plan.LoadEntry, requested float64) (mismatch string) {
	if t.due == 0 || requested == 0 {
		return ""
	}
	var names []string
	for _, m := range p.Mix {
		names = append(names, m.Kind)
	}
	if p.Hot > 0 {
		names = append(names, hotKeyShareName)
	}
	for _, name := range names {
		s := run.LoadShare{
			Name: name, Requested: min(t.requested[name]/requested, 1),
			Offered: t.observed[name] / t.due,
		}
		e.Shares = append(e.Shares, s)
		off := s.Offered - s.Requested
		if name == hotKeyShareName {
			// Other key distributions also choose the hot key, so more operations on it than requested are acceptable.
			off = min(off, 0)
		}
		if math.Abs(off) > shareTolerance+5*math.Sqrt(s.Requested*(1-s.Requested)/t.due)+1/t.due {
			mismatch = cmp.Or(mismatch, fmt.Sprintf("%s was %.1f %% of the operations (requested %.1f %%)",
				name, 100*s.Offered, 100*s.Requested))
		}
	}
	return mismatch
}

// findUnverifiedLoadEntry returns a finding for the first load entry that was not verified, or the zero finding if all
// were.
func findUnverifiedLoadEntry(entries []run.LoadEntry) findings.Finding {
	for _, e := range entries {
		if e.Verified != run.EffectVerified {
			return findings.Finding{
				Reason: run.LoadNotSent,
				Why:    fmt.Sprintf("%s was not verified: %s", e.Label(), e.Why),
			}
		}
	}
	return findings.Finding{}
}
