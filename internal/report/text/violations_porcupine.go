package text

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/run"
)

// writePorcupinePage writes porcupine's visualization of a conflict on a key. The page shows the part of the history
// that porcupine found illegal, if that has the conflict's moment, or else the conflict's own operations.
func writePorcupinePage(path string, v run.Conflict) error {
	ops, err := decodeConflictOps(&v)
	if err != nil || len(ops) == 0 {
		return err
	}

	v.Core = v.Excerpt
	excerpt, err := decodeConflictOps(&v)
	if err != nil {
		return err
	}
	completesConflict := func(o history.Op) bool { return o.Return >= v.At && slices.Contains(v.Ops, o.ID) }
	if slices.ContainsFunc(excerpt, completesConflict) {
		ops = excerpt
	}

	var page bytes.Buffer
	if err := checker.Visualize(ops, porcupineMarks(v.Story), &page); err != nil {
		return err
	}
	return run.WriteFile(path, page.Bytes())
}

// porcupineMarks returns the leaders, the restarts and the faults of a story, which may be nil.
func porcupineMarks(story *run.Story) (marks []checker.Mark) {
	if story == nil {
		return nil
	}

	for _, lane := range story.Lanes {
		for _, p := range lane.Periods {
			mark := checker.Mark{Row: lane.Node, Start: p.Start, End: p.End, Text: lane.Node + " " + nameStoryPeriod(p)}
			if p.Fault != nil {
				mark.Row = p.Fault.ID
				mark.Text = nameStoryFault(p.Fault)
			}
			if !slices.Contains(marks, mark) { // A fault is in the lane of each of its nodes.
				marks = append(marks, mark)
			}
		}
	}
	return marks
}

// writeDisagreements stores the history of each key on which porcupine and the block engine disagree.
func writeDisagreements(dir string, all []run.Disagreement) error {
	for i, d := range all {
		var lines []byte
		for _, op := range d.History {
			lines = fmt.Appendf(lines, "%s\n", op)
		}
		if err := run.WriteFile(filepath.Join(dir, run.DisagreementFile(i+1)), lines); err != nil {
			return err
		}
	}
	return nil
}
