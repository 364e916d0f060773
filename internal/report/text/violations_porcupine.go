package text

import (
	"bytes"
	"fmt"
	"path/filepath"

	"brownout/checker"
	"brownout/internal/run"
)

// writePorcupinePage writes porcupine's visualization of a conflict on a key. The page shows the part of the history
// that porcupine found illegal, or else the block engine's counterexample.
func writePorcupinePage(path string, v run.Conflict) error {
	if v.Excerpt != nil {
		v.Core = v.Excerpt
	}
	ops, err := decodeConflictOps(&v)
	if err != nil || len(ops) == 0 {
		return err
	}

	var page bytes.Buffer
	if err := checker.Visualize(ops, nil, &page); err != nil {
		return err
	}
	return run.WriteFile(path, page.Bytes())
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
