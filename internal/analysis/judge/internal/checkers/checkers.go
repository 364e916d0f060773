package checkers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"brownout/checker"
	"brownout/checker/queue"
	"brownout/checker/watch"
	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A Input holds the data of a run from which a checker's options are derived.
type Input struct {
	Plan     *plan.Plan
	Manifest *run.Manifest
	Events   []run.Event
}

// ByWorkload maps the name of each workload to the constructor of its checker.
var ByWorkload = map[string]func(Input) checker.Checker{
	"kv":     NewKeyValueChecker,
	"watch":  newWatchAndKeysChecker,
	"lease":  newLeaseChecker,
	"stream": newStreamChecker,
	"txn":    newTxnChecker,
	"queue":  func(Input) checker.Checker { return queue.New() },
	"http":   newReadBackChecker,
}

// Open creates the checker for the plan's workload, and stores it in rec.checker.
func Open(rec *record.Record) error {
	if !rec.Plan.Load.Source().Keyed && !rec.Plan.Load.HTTP.ReadsBack() {
		rec.Checker = record.NoopChecker{}
		return nil
	}
	open := ByWorkload[rec.WorkloadName()]
	if open == nil {
		return fmt.Errorf("%s: unknown workload %q; want one of %s", run.PlanFile, rec.WorkloadName(),
			strings.Join(slices.Sorted(maps.Keys(ByWorkload)), ", "))
	}
	rec.Checker = open(Input{Plan: &rec.Plan, Manifest: &rec.Manifest, Events: rec.Events})
	return nil
}

// RegisterChecker checks that each key behaves as a linearizable register. If the store reports revision numbers, it
// checks those too.
type RegisterChecker struct {
	*checker.KeyValue
	revisions  checker.Checker
	conditions *conditionTally
	hasWatches bool // whether the workload is watch; the revisions checker then also checks the watches
}

func newRegisterChecker(opt watch.Options) RegisterChecker {
	return RegisterChecker{
		KeyValue: checker.NewKeyValue(), revisions: watch.NewRevisions(opt), conditions: new(conditionTally),
	}
}

// newWatchAndKeysChecker returns the checker for the watch workload. If linearizability or durability is expected, the
// checker also checks each key as a register.
func newWatchAndKeysChecker(r Input) checker.Checker {
	needsRegisters := func(e record.Expectation) bool {
		return e.Kind == expect.Linearizable || e.Kind == expect.Durable
	}
	if !slices.ContainsFunc(record.ParseExpectations(r.Plan), needsRegisters) {
		return newWatchChecker(r)
	}
	k := NewKeyValueChecker(r).(RegisterChecker)
	k.revisions = newWatchChecker(r)
	k.hasWatches = true
	return k
}

func (c RegisterChecker) Add(op *history.Op) {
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

func (c RegisterChecker) Derived(yield func(*history.Op) bool) {
	if d, ok := c.revisions.(checker.Deriver); ok {
		d.Derived(yield)
	}
}

func (c RegisterChecker) Findings(ctx context.Context, opt checker.Options) ([]checker.Finding, error) {
	found, err := c.KeyValue.Findings(ctx, opt)
	if err != nil {
		return nil, err
	}
	more, err := c.revisions.Findings(ctx, opt)
	return slices.Concat(found, more, c.conditions.findings()), err
}

// CheckFromFinding converts a checker's finding to the form that a run's result stores. A check that had no operations
// to examine is inconclusive if the workload proves nothing without it; see [checker.Finding.Main].
func CheckFromFinding(f checker.Finding) run.Check { return convertFinding(f, true) }

// convertFinding is like CheckFromFinding, but omits times from the output if timed is false. That is the case for a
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

// Options limits the checker's resources. A zero field selects the default that its comment names.
type Options struct {
	Budget time.Duration  // wall time limit of the checker; default 2 min
	Memory int64          // bytes that the checker may use; default half of the available memory, at most 2 GiB
	Engine checker.Engine // default both engines
	Assume Assumptions    // applies only to a standalone history

	// SkipDiagnosis, if not nil, receives the result with its verdict and reports whether the diagnosis can be skipped.
	SkipDiagnosis func(run.Result) bool
}

func (o Options) CheckerOptions() checker.Options {
	return checker.Options{Budget: o.Budget, Memory: o.Memory, Engine: o.Engine}
}

// WithLineNumber converts the checker's error for an invalid operation to a [*history.LineError]. Other errors are
// returned unchanged.
func WithLineNumber(err error) error {
	if e, ok := errors.AsType[*checker.InvalidError](err); ok {
		return &history.LineError{Line: e.Index + 1, Err: fmt.Errorf("operation %d: %s", e.Op, e.Why)}
	}
	return err
}
