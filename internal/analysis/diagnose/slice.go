package diagnose

import (
	"io/fs"

	"brownout/internal/history"
	"brownout/internal/run"
)

// Loaded is a run whose history is in memory.
type Loaded struct {
	fsys fs.FS
	ops  []history.Op
}

// Read prepares [Of] for a history in memory.
func Read(fsys fs.FS, ops []history.Op) (Loaded, error) { return Loaded{fsys, ops}, nil }

// Diagnose calls [Of].
func (l Loaded) Diagnose(opt Options) run.Diagnosis {
	var table history.Table
	defer table.Close()
	for i := range l.ops {
		if l.ops[i].Phase == "" {
			table.Add(&l.ops[i])
		}
	}
	return Of(l.fsys, &table, opt)
}
