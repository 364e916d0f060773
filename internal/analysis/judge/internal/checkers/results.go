package checkers

import (
	"encoding/json"
	"fmt"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/history"
	"brownout/internal/run"
)

// AddEvidence copies to c the amount of data that the linearizability check examined. If the check examined nothing, it
// marks c as not checked.
func AddEvidence(c *run.Consistency, check run.Check) {
	c.Evidence = check.Evidence
	if check.Reason == run.NothingObserved {
		c.Verdict = run.NotChecked
		c.Why = check.Why
	}
}

func ConvertConsistency(c checker.Result) run.Consistency {
	out := run.Consistency{
		Model: c.Model, Verdict: string(c.Verdict), Engine: c.Engine, Ops: c.Ops, Keys: c.Keys, CPU: int64(c.CPU),
		Why: c.Why, Violations: []run.Conflict{},
		Counts: run.Counts{
			Reads: c.Counts.Reads, Writes: c.Counts.Writes, Unknown: c.Counts.Unknown,
			Failed: c.Counts.Failed,
		},
	}
	if c.Counts.Writes > 0 {
		out.Counts.ReadsPerWrite = float64(c.Counts.Reads) / float64(c.Counts.Writes)
	}
	if c.Ops > 0 {
		out.Counts.UnknownShare = float64(c.Counts.Unknown) / float64(c.Ops)
	}
	if c.Verdict == checker.Illegal {
		out.Conflicts = c.Found
		out.IllegalKeys = c.Illegal
		out.Why = fmt.Sprintf("%d of %d keys are not linearizable, %d conflicts", c.Illegal, c.Keys, c.Found)
	}
	for _, v := range c.Conflicts {
		c := run.Conflict{
			Key: v.Key, Label: v.Label, Ops: v.Ops, Text: v.Summary(), At: v.At,
			Arrows: v.Arrows, Brief: v.Brief(),
			MayBeStale: v.MayBeStale, Holders: v.Holders, Node: v.Node,
		}
		// Brief is empty for a history imported from another tool, which keeps that tool's terminology.
		if c.Brief != "" {
			c.Overtaken = (*run.Overtaken)(v.Overtaken)
		}
		c.Core = encodeOps(v.Core)
		c.Excerpt = encodeOps(v.Excerpt)
		out.Violations = append(out.Violations, c)
	}

	if c.Keys > 0 {
		out.CheckedBy = new(run.CheckedBy(c.CheckedBy))
	}
	for _, d := range c.Disagreements {
		out.Disagreements = append(out.Disagreements, run.Disagreement{
			Key:       d.Key,
			Porcupine: string(d.Porcupine),
			Blocks:    string(d.Blocks),
			Text:      d.String(),
			History:   encodeOps(d.Ops),
		})
	}
	return out
}

// ConvertConsistencyLevels converts the checker's results for the weaker consistency levels. It returns nil if err is
// set.
func ConvertConsistencyLevels(all []checker.Level, err error) (out []run.Level) {
	convert := func(g checker.Guarantee) run.Guarantee {
		v := findings.Unknown
		switch {
		case g.Broken > 0:
			v = "no"
		case g.Checked > 0:
			v = "ok"
		}
		return run.Guarantee{Verdict: v, Checked: g.Checked, Broken: g.Broken, First: g.First}
	}
	if err != nil {
		return nil
	}
	for _, l := range all {
		out = append(out, run.Level{
			Mode: l.Mode, Reads: l.Reads, Stale: l.Stale, StaleMax: l.StaleMax, StaleP99: l.StaleP99,
			VersionsMax:    l.VersionsMax,
			ReadYourWrites: convert(l.ReadYourWrites), MonotonicReads: convert(l.MonotonicReads),
			MonotonicWrites: convert(l.MonotonicWrites), WritesFollowReads: convert(l.WritesFollowReads),
		})
	}
	return out
}

func encodeOps(ops []history.Op) (lines []json.RawMessage) {
	for i := range ops {
		lines = append(lines, history.AppendJSON(nil, &ops[i]))
	}
	return lines
}
