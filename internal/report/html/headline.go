package html

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/report/text"
	"brownout/internal/run"
)

// anomalyTexts maps the checker's anomaly labels to explanations.
var anomalyTexts = map[string]string{
	"stale read":                  "a read returned an old value after a newer one was acknowledged",
	"non-monotonic read":          "a read returned an old value after a newer one was read",
	"lost acknowledged write":     "an acknowledged write was lost",
	run.LostOrStaleWrite:          "an acknowledged write was lost, or a read was stale",
	"diverged replica":            "a replica lacks a write that another one has",
	"missing append":              "a read lacks an acknowledged append",
	"lost append":                 "an acknowledged append was lost",
	"lost update":                 "two updates applied to the same old value, so one was lost",
	"diverging appends":           "reads saw diverging appends, as if the value had two copies",
	"reordered appends":           "reads saw the same appends in different orders",
	"double apply":                "a write was applied twice",
	"resurrected value":           "a deleted or overwritten value came back",
	"phantom value":               "a read returned a value that was never written",
	"read from the future":        "a read returned a value before it was written",
	"aborted write observed":      "a read returned the value of a failed write",
	"cas ignored its expectation": "a compare-and-swap succeeded although the value did not match",
	"cas refused a match":         "a compare-and-swap failed although the value matched",
	"not linearizable":            "no order of the operations explains all responses",
}

// reasonTexts maps the reason of an inconclusive run to an explanation.
var reasonTexts = map[run.Reason]string{
	run.WasInterrupted:         "it was interrupted",
	run.ChangedByHand:          "a fault was healed manually before its scheduled end",
	run.TestbedBroken:          "a brownout component failed",
	run.NodeEnded:              "a node exited, and no fault explains it",
	run.FileLimit:              "a process ran out of open files",
	run.DiskFull:               "the host's disk ran out of space",
	run.DelayExceeded:          "a disk delay was longer than requested",
	run.FunctionTooHot:         "a breakpoint slowed calls more than requested",
	run.FsyncInterrupted:       "brownout may have made an fsync fail",
	run.HostPolicy:             "the host's security policy denied an access",
	run.EndedEarly:             "it ended early",
	run.TestbedLate:            "brownout fell behind its schedule",
	run.HostBusy:               "other processes kept the host busy",
	run.HostNoiseUnmeasured:    "host noise was not measured",
	run.NodesWereStalled:       "nodes stalled for a reason other than a fault",
	run.LoadNotSent:            "the load was not sent as requested",
	run.RequestsUnanswered:     "a latency depends on requests that timed out",
	run.FaultNotFired:          "a fault was never injected",
	run.FaultHadNoEffect:       "a fault did not take effect",
	run.FaultUnmeasured:        "a fault could not be verified",
	run.FaultOverlappedNoOps:   "no operation ran while a fault was active",
	run.FaultNotHealed:         "a fault remained active after its end",
	run.ResourceUnverified:     "a resource limit or link delay was not verified",
	run.ActionUnverified:       "an action had no verified effect",
	run.ActionRejected:         "the store rejected an action",
	run.FixUnverified:          "a fix was not verified",
	run.BaselineUnstable:       "the baseline was not stable",
	run.Undecided:              "the checker did not finish",
	run.NothingObserved:        "no read or no write succeeded",
	run.TimeoutUnrequested:     "a limit on downtime depends on a timeout that brownout shortened",
	run.NoFailover:             "no outage of the leader ended in a failover",
	run.NoCluster:              "the replicas formed no cluster",
	run.NoProgress:             "the store had stopped before a fault",
	run.TooLittleData:          "an expectation had too few samples",
	run.LoginRefused:           "a login or a certificate was refused",
	run.SetupFailed:            "a step of the scenario failed",
	run.ClientBroken:           "the client program crashed",
	run.ReplyUnreadable:        "brownout cannot represent a reply",
	run.DataRace:               "a node reported a data race",
	run.MemoryExceeded:         "a node exceeded its memory limit",
	run.ToolBroken:             "the load tool did not work, or did not resume",
	run.RequestFailing:         "a request of the load did not succeed",
	run.CheckMissed:            "a planned check could not be made",
	run.CheckNotRun:            "a check did not run to its end",
	run.LoadUnmeasured:         "the clients' link does not show the load tool's requests",
	run.NoPercentiles:          "the load tool's summaries cannot answer an expectation",
	run.ExpectationUnsupported: "an expectation needs another version of brownout",
}

// headline returns the outcome of a run, and its longest outage unless a violation matters more.
func headline(r run.Result) string {
	if r.Verdict == run.Violation {
		return outcomeText(r)
	}
	return outcomeText(r) + downtimeText(r.LongestDowntime())
}

// outcomeText returns the outcome of a run in one sentence.
func outcomeText(r run.Result) string {
	missed := slices.DeleteFunc(slices.Clone(r.Expectations),
		func(e run.Expectation) bool { return e.Verdict != run.Fail })
	switch r.Verdict {
	case run.Pass:
		return passText(r)
	case run.Violation:
		if v := r.Consistency.Violations; len(v) > 0 {
			anomaly := cmp.Or(anomalyTexts[v[0].Title()], v[0].Label)
			if g := r.Guarantee; g != nil && g.Verdict == run.GuaranteeNotPromised {
				return "The history is not linearizable: " + anomaly + "."
			}
			return "Consistency violation: " + anomaly + "."
		}
		if v := text.AllViolations(r); len(v) > 0 {
			r.Why = v[0].Label // The label is enough, because the page shows the violation's diagram below.
		} else if r.Story != nil {
			r.Why = r.Story.Title
		}
		if g := r.Guarantee; g != nil && g.Verdict != run.GuaranteeBroken {
			return "The run found a violation: " + withFullStop(r.Why)
		}
		return "The store violated a guarantee: " + withFullStop(r.Why)
	case run.Fail:
		if r.Reason == run.DataRace {
			return "A node reported a data race."
		}
		if (r.Reason == run.ExpectationMissed || r.Reason == "") && len(missed) > 0 {
			return failedExpectationsText(missed)
		}
		if r.Story != nil {
			return "The store failed: " + withFullStop(r.Story.Title)
		}
	case run.Inconclusive:
		if r.EndedInTracedCrash() {
			return "The run is inconclusive: brownout's tracer may have caused a crash."
		}
		if words, ok := reasonTexts[r.Reason]; ok {
			return "The run is inconclusive: " + words + "."
		}
		return "The run is inconclusive."
	case "":
		return "This run has no verdict."
	}
	return withFullStop(r.Why)
}

func passText(r run.Result) string {
	if len(r.Warnings) > 0 {
		return "The run passed, with a warning."
	}
	if len(r.Expectations) == 0 {
		return "The run passed; its scenario has no expectations."
	}
	return "All expectations were met."
}

// downtimeText returns a further sentence on the longest outage, or "". A pass need not have had a limit on it.
func downtimeText(longest run.Downtime) string {
	switch {
	case longest.Max == 0:
		return ""
	case longest.AtLeast:
		return " The longest downtime was over " + text.FormatDuration(longest.Max) + "."
	}
	return " The longest downtime was " + text.FormatDuration(longest.Max) + "."
}

// failedExpectationsText returns a sentence that names the first failed expectation and its observed value, and counts
// the others.
func failedExpectationsText(missed []run.Expectation) string {
	e := missed[0]
	msg := "Expectation failed: " + e.Text
	if e.Observed != nil {
		msg += ". Observed " + text.FormatObservedValue(e)
	}
	if e.FixedPool != nil {
		msg += fmt.Sprintf(" because of the queue of workload.load.clients (the store took %s)",
			text.FormatDuration(e.FixedPool.ServiceNanos))
	}
	if more := len(missed) - 1; more > 0 {
		msg += fmt.Sprintf("; %d more failed", more)
	}
	return msg + "."
}

// withFullStop returns s with a final full stop, or "the reason is unknown." if s is empty.
func withFullStop(s string) string {
	if s == "" {
		return "the reason is unknown."
	}
	return strings.TrimSuffix(s, ".") + "."
}

// slowdownCauses returns a line for each cause that slowed the clients down. It returns nil for a violation, where a
// reader would take the cause of a slowdown for the cause of the violation.
func slowdownCauses(r run.Result) []string {
	if r.Verdict == run.Violation {
		return nil
	}
	return text.DiagnosisLines(r)
}

// worstSlowdown returns the slowdown that the text of d describes, or the first if none matches. It returns nil if d
// has no slowdowns.
func worstSlowdown(d run.Diagnosis) *run.SlowTime {
	if len(d.Slow) == 0 {
		return nil
	}
	return &d.Slow[max(slices.IndexFunc(d.Slow, func(t run.SlowTime) bool { return t.Text == d.Text }), 0)]
}
