package causes

import (
	"cmp"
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

// refusalStats describes either the reads or the writes that a store refused.
type refusalStats struct {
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

// RefusesRequests reports whether the store refused a notable share of the reads or of the writes in s.
func (e *Evidence) RefusesRequests(s run.Span) bool {
	return e != nil && e.countRefused(s, refusedOther).isNotable()
}

func (r *refusalStats) isNotable() bool { return r.count >= minSampleOps && r.share >= minRefusedShare }

// findRefusals finds clearly more refused operations than in the baseline. A slow store also sheds load, so only
// refusals because of a limit count as the reason for any measured wait.
func (w *windowAnalysis) findRefusals() *Trigger {
	t := w.newTrigger(run.CulpritRefused, busyStates)
	t.FailsRequests = true
	r := w.countRefused(w.Span, refusedByLimit)
	if !r.isNotable() {
		r = w.countRefused(w.Span, refusedOther)
		t.States = []run.State{run.Unexplained}
		t.Confidence = confidencePossible
		t.FailsRequests = false
	}
	isUsual := w.baselineLoad != nil && w.countRefused(w.Baseline, refusedOther).share > r.share/2
	if !r.isNotable() || isUsual {
		return nil
	}

	node, _ := r.nodes.mostFrequent()
	message, _ := r.messages.mostFrequent()
	message, _, _ = strings.Cut(clientErrorPrefixPattern().ReplaceAllString(message, ""), "\n")
	t.Node = cmp.Or(node, t.Node)
	t.Evidence = []string{
		fmt.Sprintf("%s refused %.0f %s: %.200s", t.Node, r.count, r.className, message),
		fmt.Sprintf("that is %.0f %% of the %s that were sent", 100*r.share, r.className),
	}
	return t
}
