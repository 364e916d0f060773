package causes

import (
	"fmt"
	"strings"

	"brownout/internal/history"
	"brownout/internal/run"
)

// A refusalKind indicates whether an operation's error means that the store refused the operation, and why.
type refusalKind int

const (
	notRefused     refusalKind = iota // no error, no response, or a symptom of an election or a restart
	refusedOther                      // any other error message from the store
	refusedByLimit                    // a quota, a limit or a setting rejects the operation, however fast the store is
)

var (
	// limitErrorPattern matches the errors with which a store enforces a quota, a limit or a setting.
	limitErrorPattern = lazyRegexp(`(?i)\bOOM\b|maxmemory|quota|no space|disk (is )?full` +
		`|(database|storage|store) (or disk )?is full|out of (memory|disk|space)` +
		`|insufficient (storage|resources)|(space|bytes|messages|limits?|size) exceeded` +
		`|too (large|big|many (clients|connections))|larger than max|exceeds? (the )?max|max(imum)? (number|payload)` +
		`|MISCONF|read.only (transaction|mode)|rate.limit|permission denied|NOPERM|NOAUTH|not authori[sz]ed`)
	// nonRefusalErrorPattern matches the errors that are not refusals, such as timeouts, lost connections,
	// elections and injected errors.
	nonRefusalErrorPattern = lazyRegexp(`(?i)^not sent|time[d ]*out|deadline|cancel|no answer|no (response|responders)` +
		`|connection|connect:|\bconn\b|\bdial|\bEOF\b|broken pipe|unreachable|no route|closed|transport|session` +
		`|leader|quorum|election|primary|master|\bMOVED\b|redirect|CLUSTERDOWN|TRYAGAIN|read.?only replica` +
		`|loading|starting up|shutting down|shut down|recovery|not yet accepting|stopped|exited|downstream` +
		`|injected|conflict|withdrawn|took no entry|replicas? (acknowledged|in time)`)
	// clientErrorPrefixPattern matches the text that clients put before the store's error message.
	clientErrorPrefixPattern = lazyRegexp(`^(no answer from [\w-]+: |rpc error: code = \w+ desc = )+`)
)

// A refusalClassifier classifies errors. It caches the last result, because most errors repeat.
type refusalClassifier struct {
	lastError string
	lastKind  refusalKind
}

func (r *refusalClassifier) classify(op *history.Op) refusalKind {
	if op.Outcome == history.OK || op.Error == "" {
		return notRefused
	}
	if op.Error != r.lastError {
		r.lastError = strings.Clone(op.Error)
		r.lastKind = classifyRefusal(op.Error)
	}
	return r.lastKind
}

func classifyRefusal(text string) refusalKind {
	text = text[:min(len(text), maxMatchBytes)]
	switch {
	case limitErrorPattern().MatchString(text):
		return refusedByLimit
	case nonRefusalErrorPattern().MatchString(text):
		return notRefused
	}
	return refusedOther
}

// minRefusedShare is the fraction of the reads or of the writes that must be refused for refusals to be reported.
const minRefusedShare = 0.1

// RefusalPeriods returns the periods in which the store refused operations.
func (e *Evidence) RefusalPeriods() (spans []run.Span) {
	if e == nil {
		return nil
	}
	type period struct {
		run.Span
		refused int
	}
	var periods []period
	var errs refusalClassifier
	for op := range e.table.All() {
		if errs.classify(op) == notRefused {
			continue
		}
		s := run.Span{Start: op.Call, End: op.Return}
		if n := len(periods) - 1; n >= 0 && periods[n].Widen(second).Touches(s) {
			periods[n] = period{
				run.Span{Start: min(periods[n].Start, s.Start), End: max(periods[n].End, s.End)},
				periods[n].refused + 1,
			}
		} else if n >= 0 && periods[n].refused < minSampleOps {
			periods[n] = period{s, 1}
		} else {
			periods = append(periods, period{s, 1})
		}
	}
	for _, p := range periods {
		if p.refused >= minSampleOps && e.countRefused(p.Span, refusedOther).share >= minRefusedShare {
			spans = append(spans, p.Span)
		}
	}
	return spans
}

// refusalStats describes either the reads or the writes that a store refused.
type refusalStats struct {
	run.Span
	count, share    float64 // share is count as a fraction of the operations sent
	className       string
	messages, nodes frequencyCounter
}

// countRefused counts the operations in s whose refusal is of kind minKind or higher. It returns the statistics of the
// reads or of the writes, whichever had the larger fraction refused.
func (e *Evidence) countRefused(s run.Span, minKind refusalKind) *refusalStats {
	all := [2]*refusalStats{{className: "reads"}, {className: "writes"}}
	var sent [2]float64
	var errs refusalClassifier
	for op := range e.table.During(s.Start, s.End) {
		if op.Return == op.Call {
			continue
		}
		r := all[readWriteIndex(op)]
		sent[readWriteIndex(op)]++
		if errs.classify(op) < minKind {
			continue
		}
		r.count++
		if r.count == 1 {
			r.Span = run.Span{Start: op.Call, End: op.Return}
		}
		r.Span = run.Span{Start: min(r.Start, op.Call), End: max(r.End, op.Return)}
		r.messages.add(strings.TrimPrefix(op.Error, op.Node+": "))
		r.nodes.add(op.Node)
		if !op.Kind.KeyValue() {
			r.className = "requests"
		}
	}
	for class, r := range all {
		r.share = r.count / max(sent[class], minSampleOps)
	}
	if all[0].share > all[1].share {
		return all[0]
	}
	return all[1]
}

// detectRefusalsAtLimit finds a store that rejects operations because of a limit. When clients retry those operations,
// requests queue up, which looks like any other bottleneck.
func (w *windowAnalysis) detectRefusalsAtLimit() *run.Suspect {
	if w.topSuspectIsIn(0.5, outageCauses) {
		return nil
	}
	return w.findRefusalSuspect(refusedByLimit, confidenceLikely)
}

// detectOtherRefusals finds error replies that no slow resource explains. A slow store also sheds load, so a suspected
// resource takes precedence.
func (w *windowAnalysis) detectOtherRefusals() *run.Suspect {
	slow := w.baselineLoad != nil && w.load.latency[1].Quantile(0.5) > 2*w.baselineLoad.latency[1].Quantile(0.5)
	if w.topSuspectIsIn(0.3, outageCauses) ||
		(slow && w.topSuspectIsIn(0.3, externalCauses, deviceCauses, internalCauses, []string{run.CulpritCPU})) {
		return nil
	}
	return w.findRefusalSuspect(refusedOther, confidencePossible)
}

// findRefusalSuspect returns a suspect if clearly more operations were refused in the window than in the baseline, or
// nil.
func (w *windowAnalysis) findRefusalSuspect(minKind refusalKind, confidence float64) *run.Suspect {
	r := w.countRefused(w.Span, minKind)
	if r.count < minSampleOps || r.share < minRefusedShare {
		return nil
	}
	if n := len(w.Baseline); w.baselineLoad != nil && w.countRefused(w.Baseline[n-1], minKind).share > r.share/2 {
		return nil // the baseline had a similar share of refusals
	}
	s := w.newSuspect(run.CulpritRefused, confidence,
		max(r.share, w.latencyShareOf(w.impact.affectedBy([]run.Span{r.Span}))))
	if node, _ := r.nodes.mostFrequent(); node != "" {
		s.Node = node
	}
	message, _ := r.messages.mostFrequent()
	message, _, _ = strings.Cut(clientErrorPrefixPattern().ReplaceAllString(message, ""), "\n")
	s.Onset = max(r.Start, w.Start)
	s.End = min(r.End, w.End)
	s.Evidence = []string{
		fmt.Sprintf("%s refused %.0f %s: %.200s", s.Node, r.count, r.className, message),
		fmt.Sprintf("that is %.0f %% of the %s that were sent", 100*r.share, r.className),
	}
	return s
}
