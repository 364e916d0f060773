package checkers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"brownout/checker"
	"brownout/checker/lease"
	"brownout/checker/queue"
	"brownout/checker/stream"
	"brownout/checker/watch"
	"brownout/internal/analysis/historyformat"
	"brownout/internal/history"
	"brownout/internal/run"
)

// Assumptions are facts that the user declares about a standalone history file. For a run, the same facts are derived
// from its plan and events.
type Assumptions struct {
	Consecutive   bool // each write raises the revision by one; see [watch.Options]
	SoleCompactor bool // the history contains all compactions
	NoFaults      bool // there was no fault, election or restart

	NegativeBalances bool // accounts in a bank history may be overdrawn
	UnrecordedReads  bool // see [historyformat.Options.IgnoreNilReads]
	CASMismatches    bool // see [historyformat.Options.FailedCASMismatches]
}

// ParseAssumptions parses the values of the --assume flag.
func ParseAssumptions(names []string) (a Assumptions, err error) {
	for _, name := range names {
		switch name {
		case "consecutive-revisions":
			a.Consecutive = true
		case "all-compactions":
			a.SoleCompactor = true
		case "negative-balances":
			a.NegativeBalances = true
		case "unrecorded-reads":
			a.UnrecordedReads = true
		case "cas-mismatches":
			a.CASMismatches = true
		case "no-faults":
			a.NoFaults = true
		default:
			return a, fmt.Errorf("--assume %q: want no-faults, consecutive-revisions, all-compactions, "+
				"negative-balances, unrecorded-reads or cas-mismatches", name)
		}
	}
	return a, nil
}

func (a Assumptions) watchOptions() watch.Options {
	return watch.Options{Consecutive: a.Consecutive, SoleCompactor: a.SoleCompactor, AllCuts: a.NoFaults}
}

// A historyFile collects the operations of a history file. The data model of the history (keys, watches, leases and
// so on) may become clear only at the end of the file, so every operation is kept: range reads in rangeReads, and all
// others in the key-value checker.
type historyFile struct {
	kv          *checker.KeyValue
	model       historyformat.Model // the data model; "" as long as all operations belong to the key-value workload
	assumptions Assumptions

	numOps         int
	rangePositions []int // positions of the range reads in the file
	rangeReads     history.Store
	// revisions checks the revision numbers. Its state is valid only if unsorted is false.
	revisions checker.Checker
	lastCall  int64
	// unsorted is true if the operations are not in the order of their calls.
	unsorted bool
	// hasData is true if any operation has a non-empty Data field.
	hasData    bool
	hasWatches bool // the history has a watcher, or the user selected the watch model
}

func newHistoryFile(kv *checker.KeyValue, model historyformat.Model, a Assumptions) *historyFile {
	return &historyFile{
		kv: kv, model: model, assumptions: a, revisions: watch.NewRevisions(a.watchOptions()), lastCall: math.MinInt64,
		hasWatches: model == historyformat.Watch,
	}
}

func (f *historyFile) add(op *history.Op) {
	if in := op.Kind.Row().Workloads; f.model == "" && len(in) == 1 && in[0] != "kv" {
		f.model = historyformat.Model(in[0])
	}
	f.hasWatches = f.hasWatches || op.Kind == history.Watch || op.Kind == history.Poll
	f.hasData = f.hasData || op.Data != ""
	f.unsorted = f.unsorted || op.Call < f.lastCall
	f.lastCall = op.Call
	if !f.unsorted && !f.model.IsBrownoutWorkload() {
		f.revisions.Add(op)
	}
	if op.Kind == history.Range {
		f.rangeReads.Add(op)
		f.rangePositions = append(f.rangePositions, f.numOps)
	}
	f.kv.Add(op)
	f.numOps++
}

// filePosition returns the position in the file of the operation that has index i in the key-value checker, which does
// not hold the range reads.
func (f *historyFile) filePosition(i int) int {
	for _, at := range f.rangePositions {
		if at <= i {
			i++
		}
	}
	return i
}

// errHistoryNotKept means that operations were lost on their way through a temporary file.
var errHistoryNotKept = errors.New("cannot keep the history in a temporary file: check the space in $TMPDIR")

// replay adds ops and the range reads to a checker, in the order of their calls.
func (f *historyFile) replay(c checker.Checker, ops []history.Op) error {
	ops = append(ops, f.rangeReads.All()...)
	if err := cmp.Or(f.kv.Err(), f.rangeReads.Err()); err != nil {
		return fmt.Errorf("%w: %w", errHistoryNotKept, err)
	}
	slices.SortStableFunc(ops, func(a, b history.Op) int { return cmp.Compare(a.Call, b.Call) })
	for i := range ops {
		c.Add(&ops[i])
	}
	return nil
}

// checkRevisions checks the revision numbers of a key-value history, if the history has any.
func (f *historyFile) checkRevisions(ctx context.Context) ([]run.Check, error) {
	if f.unsorted && f.hasData {
		f.revisions = watch.NewRevisions(f.assumptions.watchOptions())
		if err := f.replay(f.revisions, f.kv.All()); err != nil {
			f.revisions.Close()
			return nil, err
		}
	}
	return runChecksAndClose(ctx, f.revisions)
}

// checkWorkload checks a history of watches, leases or streams. Its verdict is that of the worst check.
func (f *historyFile) checkWorkload(ctx context.Context, h *historyformat.History) (run.Consistency, error) {
	ops := f.kv.All()
	if len(ops)+len(f.rangePositions) != f.numOps || f.kv.Err() != nil {
		return run.Consistency{}, errHistoryNotKept
	}
	keys := map[string]bool{}
	ids := map[int64]bool{}
	for i := range ops {
		op := &ops[i]
		var err error
		switch {
		case !op.Kind.In(string(f.model)):
			err = fmt.Errorf("kind %q is not in model %s", op.Kind, f.model)
		case ids[op.ID]:
			err = fmt.Errorf("operation %d: duplicate id", op.ID)
		}
		if err != nil {
			return run.Consistency{}, &history.LineError{Line: h.Line(f.filePosition(i)), Err: err}
		}
		keys[op.Key] = true
		ids[op.ID] = true
	}
	c := f.newWorkloadChecker()
	if err := f.replay(c, ops); err != nil {
		c.Close()
		return run.Consistency{}, err
	}
	checks, err := runChecksAndClose(ctx, c)
	out := consistencyOfChecks(checks)
	out.Format = string(h.Format)
	out.Model = string(f.model)
	out.Ops = f.numOps
	out.Keys = len(keys)
	return out, err
}

// consistencyOfChecks returns a consistency result with the verdict of the worst check.
func consistencyOfChecks(checks []run.Check) run.Consistency {
	worst := WorstCheck(checks)
	verdict := checker.Unknown
	switch {
	case worst.Verdict == run.Pass:
		verdict = checker.OK
	case worst.Verdict == run.Violation:
		verdict = checker.Illegal
	case worst.Reason == run.NothingObserved:
		verdict = checker.NotChecked
	case worst.Code == checker.NeedsMonitoring:
		worst.Why += "; if there was none, add --assume no-faults"
	}
	return run.Consistency{Verdict: string(verdict), Why: worst.Why, Violations: []run.Conflict{}, Checks: checks}
}

func (f *historyFile) newWorkloadChecker() checker.Checker {
	switch f.model {
	case historyformat.Lease:
		return lease.New(lease.Options{Monitored: f.assumptions.NoFaults})
	case historyformat.Queue:
		return queue.New()
	case historyformat.MessageStream:
		return stream.New(stream.Options{})
	default:
		opt := f.assumptions.watchOptions()
		opt.Unwatched = !f.hasWatches
		return watch.New(opt)
	}
}

// runChecksAndClose returns a checker's findings as checks, and closes the checker.
func runChecksAndClose(ctx context.Context, c checker.Checker) (checks []run.Check, err error) {
	defer c.Close()
	findings, err := c.Findings(ctx, checker.Options{})
	for _, f := range findings {
		checks = append(checks, CheckFromFinding(f))
	}
	return checks, err
}

// WorstCheck returns the first check with the worst verdict. If no check is worse than a pass, it returns an unnamed
// passing check.
func WorstCheck(checks []run.Check) run.Check {
	worst := run.Check{Verdict: run.Pass}
	for _, c := range checks {
		if c.Verdict != run.NotChecked && run.Worst(worst.Verdict, c.Verdict) != worst.Verdict {
			worst = c
		}
	}
	return worst
}
