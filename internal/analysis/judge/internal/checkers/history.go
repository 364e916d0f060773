package checkers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"brownout/checker"
	"brownout/internal/analysis/historyformat"
	"brownout/internal/history"
	"brownout/internal/run"
)

// CheckHistory checks the consistency of a history file that does not belong to a run directory. The file may have any
// supported format. If it is malformed, the error is a [*history.LineError].
func CheckHistory(
	ctx context.Context, r io.Reader, format historyformat.Options, opt Options,
) (run.Consistency, error) {
	kv := checker.NewKeyValue()
	defer kv.Close()
	file := newHistoryFile(kv, format.Model, opt.Assume)
	defer file.rangeReads.Close()
	format.AllowNegativeBalances = opt.Assume.NegativeBalances
	format.IgnoreNilReads = opt.Assume.UnrecordedReads
	format.FailedCASMismatches = opt.Assume.CASMismatches
	transactions := &txnHistoryFile{format: format, addOther: file.add}
	h, err := historyformat.ReadStreaming(r, format, transactions.add)
	if err == nil {
		err = transactions.finish(&h)
	}
	if err != nil {
		return run.Consistency{}, err
	}
	if h.DedicatedCheck != nil {
		return checkWithOwnChecker(ctx, &h)
	}
	if file.model.IsBrownoutWorkload() {
		return file.checkWorkload(ctx, &h)
	}
	revisions, err := file.checkRevisions(ctx)
	if err != nil {
		return run.Consistency{}, err
	}
	limits := opt.CheckerOptions()
	limits.Untimed = h.Untimed
	limits.Names = &h
	limits.Lock = h.Model == historyformat.Mutex
	findings, err := kv.Findings(ctx, limits)
	if e, ok := errors.AsType[*checker.InvalidError](err); ok {
		return run.Consistency{}, &history.LineError{
			Line: h.Line(file.filePosition(e.Index)),
			Err:  fmt.Errorf("operation %d: %s", e.Op, e.Why),
		}
	}
	if err != nil {
		return run.Consistency{}, err
	}
	res := kv.Consistency()
	c := ConvertConsistency(res)
	c.Model = string(h.Model)
	c.Format = string(h.Format)
	c.Untimed = h.Untimed
	c.InitialValue = h.InitialValue
	c.NilReads = h.DroppedNilReads
	c.OldReads = h.DroppedOldRevisionReads
	c.Ops += len(file.rangePositions)
	c.Checks = revisions
	for i := range c.Violations {
		c.Violations[i].Untimed = h.Untimed
	}
	if h.InitialValue != "" && len(c.Violations) > 0 {
		c.Violations[0].Context = append(c.Violations[0].Context, registerHints(ctx, &h, kv, limits)...)
	}
	if res.Verdict == checker.Illegal && !h.Untimed {
		c.Levels = ConvertConsistencyLevels(kv.Levels(ctx, func(*history.Op) string { return "all" }))
	}
	AddEvidence(&c, CheckFromFinding(findings[0]))
	return c, ctx.Err()
}

// registerHints returns the facts about a test that its history does not record, and that may explain a conflict.
func registerHints(
	ctx context.Context, h *historyformat.History, kv *checker.KeyValue, limits checker.Options,
) []string {
	if value := h.FirstUnwrittenValue; value != "" && value != h.InitialValue {
		res, err := checker.Check(ctx, historyformat.StartingAs(value, kv.All()), limits)
		if err == nil && kv.Err() == nil && res.Verdict == checker.OK {
			return []string{"the only conflicts are reads of " + value + " before any write; " +
				"if that was the initial value, set it with --init"}
		}
	}

	core := kv.Consistency().Conflicts[0].Core
	if slices.ContainsFunc(core, func(o history.Op) bool { return o.Kind == history.Get && o.Result == nil }) {
		return []string{"if nil stands for a result that was not recorded, add --assume unrecorded-reads"}
	}
	return nil
}

// ConsistencyVerdict returns the verdict for a result of [CheckHistory]. A history without a violation is inconclusive
// if it has too few operations to show anything.
func ConsistencyVerdict(c run.Consistency) run.Verdict {
	others := WorstCheck(c.Checks).Verdict
	switch {
	case c.Verdict == string(checker.Illegal), others == run.Violation:
		return run.Violation
	case c.Verdict == string(checker.OK) && c.Why == "":
		return others
	}
	return run.Inconclusive
}
