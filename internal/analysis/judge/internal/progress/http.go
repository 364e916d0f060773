package progress

import (
	"cmp"
	"fmt"
	"strings"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A requestTally summarizes the attempts of one named request of an HTTP load. Attempts are added in the order of their
// calls.
type requestTally struct {
	ok, failed int
	lastOK     int64 // call time of the last success
	// failureStreak counts the failures since the last success that did not overlap a fault. maxStreakBeforeFault is
	// the longest such streak before the first fault.
	failureStreak, maxStreakBeforeFault int
	streakStart, streakEnd              int64 // call times of the first and the last failure of the current streak
	lastError                           string
}

// keptFailing reports whether the request was still failing at the end of the load. The streak of failures must last
// longer than a restart explains, and must have more failures than any streak before the first fault.
func (t *requestTally) keptFailing() bool {
	return t.failureStreak >= MinHangAttempts && t.failureStreak > t.maxStreakBeforeFault &&
		t.streakEnd-t.streakStart >= int64(loadResumeTimeout)/2
}

// httpProgress judges the progress of an HTTP load. The verdict is stalled if any request never succeeded, or kept
// failing at the end. Each request is judged separately, because a working static page does not show that a checkout
// works. The verdict is never a hang, because the probe after the run decides whether the service is down.
func httpProgress(rec *record.Record, faults []run.Fault) run.Progress {
	tallies := tallyRequests(rec, faultFreeSpans(rec, faults))
	anyOK := rec.FindOp(record.AllTime, func(o *history.Op) bool { return o.Outcome == history.OK }) != nil
	for _, name := range rec.Plan.Load.Kinds() {
		t := tallies[history.Kind(name)]
		p := run.Progress{Verdict: findings.Stalled, Start: t.lastOK, End: rec.LoadEnd()}
		switch {
		case t.ok == 0 && (t.failureStreak >= MinHangAttempts || (t.failed > 0 && !anyOK)):
			p.Why = fmt.Sprintf("request %s never succeeded in %d attempts (%s)", name, t.failed, t.lastError)
		case t.keptFailing():
			p.Why = fmt.Sprintf("request %s did not succeed from %s to the end, and failed %d times with no fault active (%s)",
				name, quantity.TimeOffset(t.lastOK), t.failureStreak, t.lastError)
		default:
			continue
		}
		return p
	}
	if !anyOK {
		return run.Progress{Verdict: findings.Stalled, End: rec.LoadEnd(), Why: "no request was sent"}
	}
	return run.Progress{Verdict: findings.OK}
}

func tallyRequests(rec *record.Record, faultFree []run.Span) map[history.Kind]*requestTally {
	tallies := map[history.Kind]*requestTally{}
	for _, name := range rec.Plan.Load.Kinds() {
		tallies[history.Kind(name)] = &requestTally{}
	}
	first := FirstFaultTime(rec)
	for o := range rec.OpsByCallTime() {
		t := tallies[o.Kind]
		if t == nil || opstats.IsUnsent(o) {
			continue
		}
		if o.Outcome == history.OK {
			t.ok++
			t.lastOK = o.Call
			if o.Call < first {
				t.maxStreakBeforeFault = max(t.maxStreakBeforeFault, t.failureStreak)
			}
			t.failureStreak = 0
			t.streakStart = 0
			continue
		}
		t.failed++
		t.lastError = strings.TrimPrefix(o.Error, string(o.Kind)+": ")
		if until := min(o.Return+1, rec.LoadEnd()); until > o.Call &&
			record.OverlapWith(faultFree, o.Call, until) == until-o.Call {
			t.failureStreak++
			t.streakStart = cmp.Or(t.streakStart, o.Call)
			t.streakEnd = o.Call
		}
	}
	return tallies
}
