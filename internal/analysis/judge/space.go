package judge

import (
	"fmt"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A diskSpaceShortage records that the host's disk ran out of space during a run.
type diskSpaceShortage struct {
	since int64 // the last time at which there was enough space
	// stoppedRun is true if brownout stopped the run because of the shortage.
	stoppedRun bool
	why        string
}

func findDiskShortage(rec *record.Record) (s diskSpaceShortage, ok bool) {
	for _, e := range rec.Events {
		if e.Type != run.DiskSpaceLow || s.stoppedRun {
			continue
		}
		d, _ := run.Unpack[run.SpaceData](e) // the event was validated when it was read
		if !ok {
			s.since = e.T - d.SinceLastOKNS
			ok = true
		}
		s.stoppedRun = d.Stopped
		s.why = e.Text
		if e.T > 0 {
			s.why = fmt.Sprintf("%s at %s", e.Text, quantity.TimeOffset(e.T))
		}
	}
	return s, ok
}

// markInconclusiveIfDiskFull makes a run inconclusive if it ended or failed after the host's disk had run out of space.
// It does not change a violation, or a crash or hang that happened earlier.
func (j *judgement) markInconclusiveIfDiskFull() {
	s, ok := findDiskShortage(j.rec)
	if !ok {
		return
	}
	res := j.res
	earlier := func(r run.Reason) bool {
		return (r == run.NodeEnded && j.rec.Testbed.FirstFailure != nil && j.rec.Testbed.FirstFailure.T < s.since) ||
			(r == run.Hang && res.Progress.Start+int64(progress.HangThreshold) < s.since)
	}
	if res.Progress.Verdict == findings.Hang && !earlier(run.Hang) {
		res.Progress.Verdict = findings.Unknown
		res.Progress.Why = run.WithCaveat(res.Progress.Why, s.why)
	}
	if !earlier(res.HiddenReason) {
		res.HiddenReason = ""
	}
	unharmed := res.Verdict == run.Pass || (res.Reason == run.ExpectationMissed && len(res.ClientErrors) == 0)
	if res.Verdict == run.Violation || earlier(res.Reason) || res.Reason == run.WasInterrupted ||
		(unharmed && !s.stoppedRun) {
		res.Warnings = append(res.Warnings, s.why)
		return
	}
	j.makeRunInconclusive(findings.Finding{Reason: run.DiskFull, Why: s.why})
	if s.stoppedRun {
		res.Why = s.why + "; the run was stopped, and what it recorded shows no violation"
	}
}

// makeRunInconclusive makes the run's verdict and its failed expectations and checks inconclusive, because cause, a
// problem of the host, may explain them.
func (j *judgement) makeRunInconclusive(cause findings.Finding) {
	res := j.res
	for i := range res.Expectations {
		if e := &res.Expectations[i]; e.Verdict == run.Fail {
			markInconclusive(e, cause)
		}
	}
	for i := range res.Checks {
		if c := &res.Checks[i]; c.Verdict == run.Fail {
			c.Verdict = run.Inconclusive
			c.Reason = cause.Reason
			c.Why = run.WithCaveat(c.Why, cause.Why)
			if c.Brief != "" && c.Output == nil {
				c.Brief = run.WithCaveat(c.Brief, cause.Why)
			}
		}
	}
	res.Verdict = run.Inconclusive
	res.ExitCode = run.Inconclusive.ExitCode()
	res.Reason = cause.Reason
	res.Why = cause.Why + ", which may explain this: " + res.Why
	res.WhyParts = run.WhyParts{}
}
