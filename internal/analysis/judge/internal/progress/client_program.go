package progress

import (
	"fmt"
	"strings"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

// FindClientCrash returns a finding that describes the crashes of the client program, if any. invalidatesRun is true if
// the program crashed while the store was healthy. A program that crashes only on the errors that a fault causes is
// restarted, so the run can still pass.
func FindClientCrash(rec *record.Record) (f findings.Finding, invalidatesRun bool) {
	if c := rec.History.ClientCrashes; c.Count > 0 {
		why := fmt.Sprintf("%s (%d of %d requests ended that way)", c.FirstText, c.Count, rec.History.NumOps)
		return findings.Finding{Reason: ReasonForClientFailure(c.FirstKind), Why: why},
			c.FirstAt < firstDisruptionTime(rec)
	}
	for _, t := range []run.EventType{run.TestbedFailed, run.RunEnded} {
		e, _ := rec.LastEvent(t)
		if kind := history.ClientFailureOf(e.Text); kind.Certain() {
			text := e.Text[strings.Index(e.Text, string(kind)):]
			return findings.Finding{Reason: ReasonForClientFailure(kind), Why: run.FirstLine(text) +
				"; the run ended early"}, true
		}
	}
	return findings.Finding{}, false
}

func ReasonForClientFailure(f history.ClientFailure) run.Reason {
	if f == history.ReplyUnreadable {
		return run.ReplyUnreadable
	}
	return run.ClientBroken
}

// ClientFailedMostWrites reports whether the client failed on at least half of the requests of the gap p.
func ClientFailedMostWrites(rec *record.Record, p run.Progress) bool {
	n := 0
	for o := range rec.OpsDuring(p.Start, p.End) {
		if isOfGap(p, o) && o.ClientFailure().Certain() {
			n++
		}
	}
	return 2*n >= p.Tried
}
