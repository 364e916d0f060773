package txn

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
	"brownout/internal/history"
)

// An anomalyClass is a kind of isolation anomaly.
type anomalyClass struct {
	label, formalName string // the common name and the formal name
	level             Level  // the weakest level that forbids the anomaly
}

// These anomalies can be detected from the accesses to a single key.
var (
	unwrittenValue     = anomalyClass{"unwritten value", "garbage-read", ReadUncommitted}
	duplicateValue     = anomalyClass{"duplicate value", "duplicate-elements", ReadUncommitted}
	abortedRead        = anomalyClass{"aborted read", "G1a", ReadCommitted}
	intermediateRead   = anomalyClass{"intermediate read", "G1b", ReadCommitted}
	incompatibleReads  = anomalyClass{"incompatible reads", "incompatible-order", ReadCommitted}
	appendsOutOfOrder  = anomalyClass{"appends out of order", "incompatible-order", ReadCommitted}
	futureRead         = anomalyClass{"read of a later step", "future-read", ReadCommitted}
	ownWriteNotRead    = anomalyClass{"own write not read", "internal", SnapshotIsolation}
	nonRepeatableRead  = anomalyClass{"non-repeatable read", "internal", SnapshotIsolation}
	lostBufferedAppend = anomalyClass{"lost update", "incompatible-order", SnapshotIsolation}
	lostUpdate         = anomalyClass{"lost update", "G-single", SnapshotIsolation}
)

// An anomalyExample is the clearest anomaly found of one class: the smallest, and the earliest if several are equally
// small.
type anomalyExample struct {
	anomalyClass
	// size ranks the examples of a class: a smaller example is clearer. For a cycle, it is the number of transactions.
	size       int
	detectedAt int64
	explain    func() checker.Conflict
}

// An analysis holds the working state of one call of [Checker.Findings].
type analysis struct {
	*Checker
	graph    dependencyGraph
	examples []anomalyExample
	losses   lossCheck

	// These buffers are reused for each key.
	appendIndexBuf, scratchBuf []int32
	accessors                  []keyAccessor
}

// Findings returns a finding for each isolation level, and a finding for durability if there are final reads. A finding
// of lost commits comes first, because lost commits also look like isolation anomalies. If a value was appended to a
// key twice, Findings returns a [*checker.InvalidError].
func (c *Checker) Findings(ctx context.Context, _ checker.Options) (all []checker.Finding, _ error) {
	for _, level := range c.opt.Levels {
		if levelRank(level) < 0 {
			return nil, fmt.Errorf("unknown isolation level %q: want one of %q", level, history.IsolationLevels)
		}
		if c.malformedReason != "" {
			all = append(all, anomaly.MalformedFinding(string(level), c.malformedReason))
		}
	}
	if all != nil {
		return all, nil
	}
	a := &analysis{Checker: c, graph: dependencyGraph{head: make([]int32, len(c.txns), 2*len(c.txns)+len(c.keys))}}
	a.losses = lossCheck{statuses: make([]commitStatus, len(c.txns)), observedAppends: map[int32]observedAppend{}}
	for _, k := range c.keys {
		if err := cmp.Or(ctx.Err(), a.findWriters(k)); err != nil {
			return nil, err
		}
		a.checkDivergentReads(k)
		ordered := a.checkVersions(k)
		a.checkReads(k, ordered)
		a.checkLostUpdates(k, ordered)
		a.addDependencies(k, ordered)
		a.markOverlaps(k)
		a.recordObservedAppends(k)
	}
	for _, k := range c.keys {
		a.checkFinalReads(k)
	}
	if !c.opt.NoRealTime {
		a.addRealTimeEdges()
	}
	if err := a.findCycles(ctx); err != nil {
		return nil, err
	}
	slices.SortStableFunc(a.examples, func(x, y anomalyExample) int {
		return cmp.Or(levelRank(x.level)-levelRank(y.level), x.size-y.size, cmp.Compare(x.detectedAt, y.detectedAt))
	})
	for _, level := range c.opt.Levels {
		all = append(all, a.levelFinding(level))
	}
	switch durable := a.durabilityFinding(); {
	case durable.Verdict == checker.Illegal:
		all = slices.Insert(all, 0, durable)
	case c.opt.Durability || slices.ContainsFunc(c.txns, func(t transaction) bool { return t.isFinalRead }):
		all = append(all, durable)
	}
	return all, nil
}

// recordExample keeps e if it is the clearest example of its class so far.
func (a *analysis) recordExample(e anomalyExample) {
	i := slices.IndexFunc(a.examples, func(old anomalyExample) bool { return old.anomalyClass == e.anomalyClass })
	if i < 0 {
		a.examples = append(a.examples, e)
	} else if old := &a.examples[i]; e.size < old.size || (e.size == old.size && e.detectedAt < old.detectedAt) {
		*old = e
	}
}

// strongestLevel returns the strongest level that no anomaly violates.
func (a *analysis) strongestLevel() string {
	switch {
	case len(a.examples) == 0 && a.opt.NoRealTime:
		return string(Serializable)
	case len(a.examples) == 0:
		return string(StrictSerializable)
	case a.examples[0].level == ReadUncommitted:
		return NoLevel
	}
	return string(history.IsolationLevels[levelRank(a.examples[0].level)-1])
}

func (a *analysis) levelFinding(level Level) checker.Finding {
	f := checker.Finding{Name: string(level), Main: true, Verdict: checker.OK}
	evidence := a.countEvidence()
	f.Evidence = evidence.Evidence
	for _, e := range a.examples {
		shown := slices.ContainsFunc(f.Conflicts, func(c checker.Conflict) bool { return c.Label == e.label })
		if shown || !Implies(level, e.level) {
			continue
		}
		c := e.explain()
		c.Label = e.label
		c.Anomaly = e.formalName
		c.At = e.detectedAt
		c.Text += " (" + e.formalName + ")"
		f.Conflicts = append(f.Conflicts, c)
	}
	switch {
	case f.Conflicts != nil:
		f.Verdict = checker.Illegal
		f.Why = fmt.Sprintf("not %s: %s: %s", level, f.Conflicts[0].Label, f.Conflicts[0].Text)
	case level == StrictSerializable && a.opt.NoRealTime:
		f.Verdict = checker.Unknown
		f.Why = "strict serializability is undecided: the history does not record when transactions began"
	default:
		f.Why = fmt.Sprintf("%s (%s)", level, evidence.text)
	}
	if f.Verdict == checker.Illegal || f.Evidence.N > 0 {
		f.Strongest = a.strongestLevel()
	}
	return f.RequireEvidence(evidence.missingReason)
}
