package judge

import (
	"slices"

	"brownout/internal/analysis/judge/internal/experiment"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/run"
)

// A failure is something that the store did wrong, unless a doubt explains it. A violation is never a failure in this
// sense, because no problem of the host entitles a store to lose or invent data.
type failure struct {
	findings.Finding
	symptom symptom
	spans   []run.Span // when its cause can have acted
	nodes   []string   // nil if it is not known where
}

// A doubt is evidence that the host, brownout or the user disturbed the run.
type doubt struct {
	findings.Finding
	explains symptom
	span     run.Span // when it can have had an effect
	nodes    []string // nil if it can affect any node

	forbidsPass bool // the run did not go as planned, even if nothing failed
	isWarning   bool // reported even if it does not decide the verdict
}

// A symptom is a kind of failure. A doubt explains a set of them.
type symptom uint

const (
	nodeExit       symptom = 1 << iota
	hang                   // running nodes made no progress
	noRecovery             // the store did not start, or was not back after the load
	failedRequests         // clients got errors
	missedLimit            // a latency, a rate or a count missed its limit
	laxLimit               // a limit was met, but is relative to a period that may have been slow
	failedCommand          // a check command failed
	brokenTestbed          // a step, the load or brownout itself failed; a doubt can only name the cause

	// brokenNode is what follows if a node loses its disk, its files or its memory.
	brokenNode = nodeExit | hang | noRecovery | failedRequests | failedCommand | brokenTestbed
	// incompleteRun is what proves nothing in a run that did not go as planned.
	incompleteRun = failedRequests | missedLimit | failedCommand
)

func (d doubt) canExplain(f failure) bool {
	isOnNode := func(node string) bool { return slices.Contains(d.nodes, node) }
	isSamePlace := len(d.nodes) == 0 || len(f.nodes) == 0 || slices.ContainsFunc(f.nodes, isOnNode)
	return d.explains&f.symptom != 0 && slices.ContainsFunc(f.spans, d.span.Touches) && isSamePlace
}

// doubts holds the doubts about a run, in the order in which they are reported.
type doubts []doubt

// about returns the first doubt that can explain one of the failures, or the zero value.
func (all doubts) about(failures ...failure) doubt {
	return all.first(func(d doubt) bool { return slices.ContainsFunc(failures, d.canExplain) })
}

func (all doubts) first(matches func(doubt) bool) doubt {
	for _, d := range all {
		if d.Why != "" && matches(d) {
			return d
		}
	}
	return doubt{}
}

// weigh returns the verdict that a failure calls for: a failure of the run, or none if a doubt can explain it.
func (all doubts) weigh(f failure) candidate {
	d := all.about(f)
	switch {
	case f.Why == "":
		return candidate{}
	case d.Why == "":
		return candidate{run.Fail, f.Finding}
	case d.forbidsPass:
		return candidate{run.Inconclusive, d.Finding}
	}
	return candidate{run.Inconclusive, findings.Finding{Reason: d.Reason, Why: run.WithCaveat(f.Why, d.Why)}}
}

// collectDoubts returns all doubts about the run. Those that name a root cause come first.
func (j *judgement) collectDoubts() doubts {
	all := slices.Concat(
		j.doubtUser(),
		j.doubtDiskSpace(),
		j.doubtOpenFileLimit(),
		j.doubtSecurityPolicy(),
		j.doubtFsyncFilter(),
		j.doubtTracer(),
		j.doubtHostMemory(),
		j.doubtTestbed(),
		j.doubtLostPackets(),
		j.doubtProxies(),
		j.doubtTampering(),
		j.doubtStoreFailure(),
		j.doubtLoad(),
		j.doubtIdleTest(),
		j.doubtCheckInputs(),
		doubts{{Finding: experiment.FindStarvedPeriod(j.rec, j.res), forbidsPass: true}},
	)
	return slices.DeleteFunc(all, func(d doubt) bool { return d.Why == "" })
}

// warnings returns the first doubt of each reason that is worth a warning, except for the reason of the verdict.
func (all doubts) warnings(chosen candidate) (warnings []string) {
	var reported []run.Reason
	if chosen.verdict == run.Inconclusive {
		reported = append(reported, chosen.Reason)
	}

	for _, d := range all {
		if d.isWarning && !slices.Contains(reported, d.Reason) {
			reported = append(reported, d.Reason)
			warnings = append(warnings, d.Why)
		}
	}
	return warnings
}
