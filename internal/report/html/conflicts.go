package html

import (
	"cmp"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strings"

	"brownout/internal/analysis/historyformat"
	"brownout/internal/quantity"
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
		existingPage := func(suffix string) string {
			page := fmt.Sprintf("%s/%d%s", run.ViolationsDir, i+1, suffix)
			if _, err := fs.Stat(fsys, page); err != nil {
				return ""
			}
			return page
		}
		out = append(out, ViolationDiagram{diagram, existingPage(".html"), existingPage(run.PorcupineSuffix)})
	}
	return out, err
}

// A violationSummary explains a violation in the page's header. Either field may be empty.
type violationSummary struct {
	Evidence string // the operations that contradict each other, or an example of a lost write
	Faults   string // the last faults that were injected before the violation was observed
}

// summarizeViolation returns the summary of a run's first violation, or the zero value for any other verdict.
func summarizeViolation(r run.Result, diagrams []ViolationDiagram) (s violationSummary) {
	const maxFaults = 3
	if r.Verdict != run.Violation {
		return s
	}
	observedAt := int64(math.MaxInt64)
	if conflicts := text.AllViolations(r); len(conflicts) > 0 && len(diagrams) > 0 {
		s.Evidence = diagrams[0].Sentence
		if first := conflicts[0]; first.At > 0 && !first.Untimed {
			observedAt = first.At
		}
	} else if len(r.Durability.Lost) > 0 {
		s.Evidence = text.DescribeLostWrite(r.Durability.Lost[0])
	}
	faults := slices.DeleteFunc(slices.Clone(r.Faults), func(f run.Fault) bool {
		return !text.WasInjected(f) || f.Start > observedAt
	})
	slices.SortStableFunc(faults, func(a, b run.Fault) int { return cmp.Compare(a.Start, b.Start) })
	var labels []string
	if earlier := len(faults) - maxFaults; earlier > 0 {
		labels = append(labels, quantity.Plural(earlier, "earlier fault"))
		faults = faults[earlier:]
	}
	for _, f := range faults {
		labels = append(labels, faultLabel(f)+" at "+text.FormatRunTime(f.Start))
	}
	s.Faults = strings.Join(labels, "; ")
	return s
}
