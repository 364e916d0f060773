package judge

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"brownout/checker"
	"brownout/checker/queue"
	"brownout/checker/watch"
	"brownout/internal/analysis/expect"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A CheckerInput holds the data of a run from which a checker's options are derived.
type CheckerInput struct {
	Plan     *plan.Plan
	Manifest *run.Manifest
	Events   []run.Event
}

// Checkers maps the name of each workload to the constructor of its checker.
var Checkers = map[string]func(CheckerInput) checker.Checker{
	"kv":     newKeyValueChecker,
	"watch":  newWatchAndKeysChecker,
	"lease":  newLeaseChecker,
	"stream": newStreamChecker,
	"txn":    newTxnChecker,
	"queue":  func(CheckerInput) checker.Checker { return queue.New() },
	"http":   newReadBackChecker,
}

// workloadName returns the name of the plan's workload.
func (rec *record) workloadName() string { return cmp.Or(rec.plan.Load.Kind, "kv") }

// openChecker creates the checker for the plan's workload, and stores it in rec.checker.
func (rec *record) openChecker() error {
	if !rec.plan.Load.Source().Keyed && !rec.plan.Load.HTTP.ReadsBack() {
		rec.checker = noopChecker{}
		return nil
	}
	open := Checkers[rec.workloadName()]
	if open == nil {
		return fmt.Errorf("%s: unknown workload %q; want one of %s", run.PlanFile, rec.workloadName(),
			strings.Join(slices.Sorted(maps.Keys(Checkers)), ", "))
	}
	rec.checker = open(CheckerInput{Plan: &rec.plan, Manifest: &rec.manifest, Events: rec.events})
	return nil
}

// workloadHasOpKind reports whether the plan's workload has operations of the given kind.
func (rec *record) workloadHasOpKind(kind history.Kind) bool {
	if !rec.plan.Load.Source().Adjustable {
		return kind == history.ToolRequest || kind == history.IntervalMean
	}
	if h := rec.plan.Load.HTTP; h != nil {
		return slices.ContainsFunc(h.Requests, func(r plan.HTTPRequest) bool { return r.Name == string(kind) })
	}
	return kind.In(rec.workloadName())
}

// noopChecker checks nothing. It is used for a load whose keys and values are unknown.
type noopChecker struct{}

func (noopChecker) Add(*history.Op) {}
func (noopChecker) Findings(context.Context, checker.Options) ([]checker.Finding, error) {
	return nil, nil
}
func (noopChecker) Close() {}

// registerChecker checks that each key behaves as a linearizable register. If the store reports revision numbers, it
// checks those too.
type registerChecker struct {
	*checker.KeyValue
	revisions  checker.Checker
	conditions *conditionTally
	hasWatches bool // whether the workload is watch; the revisions checker then also checks the watches
}

func newRegisterChecker(opt watch.Options) registerChecker {
	return registerChecker{
		KeyValue: checker.NewKeyValue(), revisions: watch.NewRevisions(opt), conditions: new(conditionTally),
	}
}

// newWatchAndKeysChecker returns the checker for the watch workload. If linearizability or durability is expected, the
// checker also checks each key as a register.
func newWatchAndKeysChecker(r CheckerInput) checker.Checker {
	needsRegisters := func(e expectation) bool { return e.Kind == expect.Linearizable || e.Kind == expect.Durable }
	if !slices.ContainsFunc(parseExpectations(r.Plan), needsRegisters) {
		return newWatchChecker(r)
	}
	k := newKeyValueChecker(r).(registerChecker)
	k.revisions = newWatchChecker(r)
	k.hasWatches = true
	return k
}

func (c registerChecker) Add(op *history.Op) {
	c.revisions.Add(op)
	c.conditions.add(op)
	switch {
	case !c.hasWatches, op.Kind == history.Get:
		c.KeyValue.Add(op)
	case op.Phase == history.Background, op.Phase == history.Final:
		// Skip the watchers' operations and the final marker write, because no get reads their keys.
	case op.Kind == history.Txn: // Treat the transaction as a put, because no get reads the other keys that it writes.
		put := *op
		put.Kind = history.Put
		c.KeyValue.Add(&put)
	case op.Kind.KeyValue():
		c.KeyValue.Add(op)
	}
}

func (c registerChecker) Derived(yield func(*history.Op) bool) {
	if d, ok := c.revisions.(checker.Deriver); ok {
		d.Derived(yield)
	}
}

func (c registerChecker) Findings(ctx context.Context, opt checker.Options) ([]checker.Finding, error) {
	found, err := c.KeyValue.Findings(ctx, opt)
	if err != nil {
		return nil, err
	}
	more, err := c.revisions.Findings(ctx, opt)
	return slices.Concat(found, more, c.conditions.findings()), err
}

// checkFromFinding converts a checker's finding to the form that a run's result stores. A check that had no operations
// to examine is inconclusive if the workload proves nothing without it; see [checker.Finding.Main].
func checkFromFinding(f checker.Finding) run.Check { return convertFinding(f, true) }

// convertFinding is like checkFromFinding, but omits times from the output if timed is false. That is the case for a
// history without timestamps, in which line numbers stand in for times.
func convertFinding(f checker.Finding, timed bool) run.Check {
	f = f.RequireEvidence("")
	c := run.Check{
		Name: f.Name, Why: f.Why, Code: f.Code, Evidence: run.Evidence(f.Evidence), Strongest: f.Strongest,
		Tally: f.Tally, Hint: f.Hint,
	}
	switch f.Verdict {
	case checker.OK:
		c.Verdict = run.Pass
	case checker.Illegal:
		reasons := map[string]run.Reason{checker.Linearizable: run.NotLinearizable, checker.Durable: run.WriteLost}
		c.Verdict = run.Violation
		c.Reason = cmp.Or(reasons[f.Name], run.CheckFailed)
	case checker.NotChecked:
		c.Verdict = run.NotChecked
		c.Reason = run.NothingObserved
		if f.Main {
			c.Verdict = run.Inconclusive
		}
	default:
		c.Verdict = run.Inconclusive
		c.Reason = run.Undecided
	}
	for i, found := range f.Conflicts {
		v := run.Conflict{Label: found.Label, Text: found.Summary(), Ops: found.Ops, At: found.At, Untimed: !timed}
		v.Anomaly = found.Anomaly
		for _, d := range found.Cycle {
			v.Cycle = append(v.Cycle, run.Dependency(d))
		}
		if i == 0 {
			c.Ops = v.Ops
		} else {
			c.Output = append(c.Output, v.Label+": "+v.Text)
		}
		for _, s := range found.Steps {
			step := fmt.Sprintf("%s (op %d)", s.Text, s.Op)
			v.Arrows = append(v.Arrows, step)
			v.Steps = append(v.Steps, run.ConflictStep{At: s.At, Op: s.Op, Text: s.Text})
			if timed {
				step = fmt.Sprintf("%8s  %s", quantity.TimeOffset(s.At), step)
			}
			c.Output = append(c.Output, "  "+step)
		}
		c.Violations = append(c.Violations, v)
	}
	return c
}
