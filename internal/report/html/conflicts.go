package html

import (
	"fmt"
	"io/fs"

	"brownout/internal/analysis/historyformat"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// A ViolationDiagram holds the diagram of one consistency violation, and the path of the violation's own page if the
// run has one.
type ViolationDiagram struct {
	text.Diagram
	Page string
}

// maxConflicts is the maximum number of consistency violations that the page draws. result.json may list more.
const maxConflicts = 3

// conflictDiagrams returns a diagram of the first violation of each kind.
func conflictDiagrams(fsys fs.FS, r run.Result) (out []ViolationDiagram, err error) {
	drawn := map[string]bool{}
	for i, v := range text.AllViolations(r) {
		if drawn[v.Label] || len(out) == maxConflicts {
			continue
		}
		drawn[v.Label] = true
		diagram, diagramErr := text.NewDiagram(v, r.Faults, historyformat.Terminology{})
		if diagramErr != nil {
			err = fmt.Errorf("%s: %w", run.ResultFile, diagramErr)
		}
		page := fmt.Sprintf("%s/%d.html", run.ViolationsDir, i+1)
		if _, err := fs.Stat(fsys, page); err != nil {
			page = ""
		}
		out = append(out, ViolationDiagram{diagram, page})
	}
	return out, err
}
