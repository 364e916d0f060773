package progress

import (
	"fmt"
	"math/bits"
	"regexp"
	"sync"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// minWritesForFailureRate is the minimum number of writes for which a failure rate is meaningful.
const minWritesForFailureRate = 10

// RefusedWritesWarning returns a warning if most writes failed, either over the whole run or from some time to its end.
// Otherwise it returns "". The warning matters because such a store passes every check of its history.
func RefusedWritesWarning(rec *record.Record) string {
	// A compare-and-swap that found a different value counts as a read.
	isWrite := func(o *history.Op) bool {
		return (o.Outcome != history.OK || record.IsAcknowledgedWrite(o)) && !o.Kind.IsRead() && !opstats.IsUnsent(o) &&
			!o.ClientFailure().Certain() && !failedDuringRequestFault(rec, o)
	}
	// onset is the write at which the failures began. It is chosen so that, from this write on, failures outnumber
	// successes by the largest margin.
	var onset struct {
		// index is the number of writes before the onset, and lead is their failures minus their successes.
		index, lead int
		call        int64
	}
	var recent uint // one bit for each recent write, set if the write failed
	writes := 0
	lead := 0
	for o := range rec.OpsByCallTime() {
		if !isWrite(o) {
			continue
		}
		if lead <= onset.lead {
			onset.index = writes
			onset.lead = lead
			onset.call = o.Call
		}
		writes++
		lead--
		recent = recent << 1
		if o.Outcome != history.OK {
			lead += 2
			recent = recent | 1
		}
	}
	recovered := writes >= minWritesForFailureRate &&
		2*bits.OnesCount(recent%(1<<minWritesForFailureRate)) <= minWritesForFailureRate
	when := "of the run"
	skip := 0
	switch {
	case !recovered && lead-onset.lead >= minWritesForFailureRate && onset.index > 0:
		when = "from " + quantity.TimeOffset(onset.call) + " to the end of the load"
		skip = onset.index
	case lead <= 0 || writes < minWritesForFailureRate:
		return ""
	}
	writes -= skip
	var tally record.ErrorTally
	failed := 0
	for o := range rec.OpsByCallTime() {
		if !isWrite(o) {
			continue
		}
		skip--
		if skip < 0 && o.Outcome != history.OK {
			failed++
			tally.Add(o)
		}
	}

	// Only the error says whether the store refused the writes. Some may have timed out, or were never sent.
	errorText := ""
	if errs := tally.MostCommon(); len(errs) > 0 {
		errorText = fmt.Sprintf(": %.200s", run.FirstLine(errs[0].Text))
	}
	return fmt.Sprintf("%d of the %d writes (%d %%) %s were not acknowledged%s",
		failed, writes, 100*failed/writes, when, errorText)
}

// failedDuringRequestFault reports whether a fault on requests may have failed an operation that the store never saw.
func failedDuringRequestFault(rec *record.Record, o *history.Op) bool {
	return o.Outcome != history.OK &&
		rec.IsFaultActive("", run.Span{Start: o.Call, End: o.Return}, plan.AltersRequests)
}

// storeFullPattern matches the error messages with which stores report that they are out of space or memory.
var storeFullPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)\bOOM\b|maxmemory|quota|no space|is full|insufficient (storage|resources)` +
		`|(space|bytes|messages|limits?) exceeded`)
})

// storeRanOutOfSpace reports whether writes stopped because the load filled the store: the store had accepted writes
// since the last fault, and then replied that it is full. A store that enforces its limit does not count as hung.
func storeRanOutOfSpace(rec *record.Record, s WriteGapTracker) bool {
	p := s.Longest
	if !s.AnyAck || s.firstAck > p.Start {
		return false
	}
	fullErrors := 0
	text := ""
	matches := false
	for o := range rec.OpsDuring(p.Start, p.End) {
		if o.Kind.IsRead() || o.Call < p.Start || o.Call >= p.End {
			continue
		}
		if o.Error != text {
			text, matches = o.Error, storeFullPattern().MatchString(o.Error)
		}
		if matches {
			fullErrors++
		}
	}
	return fullErrors > p.Tried/2
}
