package html

import (
	"fmt"
	"io/fs"
	"reflect"

	"brownout/internal/analysis/historyformat"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// A ViolationDiagram holds the diagram of one consistency violation, and the paths of the violation's own page and of
// porcupine's visualization, if the run has them.
type ViolationDiagram struct {
	text.Diagram
	Page, PorcupinePage string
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
		diagram.Again = "" // The header has that command.
		existingPage := func(suffix string) string {
			page := fmt.Sprintf("%s/%d%s", run.ViolationsDir, i+1, suffix)
			if _, err := fs.Stat(fsys, page); err != nil {
				return ""
			}
			return page
		}
		out = append(out, ViolationDiagram{diagram, existingPage(".html"), existingPage(run.PorcupineSuffix)})
	}
	return withStoryOfVerdict(r, out), err
}

// withStoryOfVerdict puts the story of the verdict first, unless it is that of the first diagram.
func withStoryOfVerdict(r run.Result, diagrams []ViolationDiagram) []ViolationDiagram {
	conflicts := text.AllViolations(r)
	if r.Story == nil || (len(conflicts) > 0 && reflect.DeepEqual(conflicts[0].Story, r.Story)) {
		return diagrams
	}

	page := text.NewStoryPage(r.Story)
	first := ViolationDiagram{Diagram: text.Diagram{Heading: page.Title, Story: page}}
	return append([]ViolationDiagram{first}, diagrams...)
}
