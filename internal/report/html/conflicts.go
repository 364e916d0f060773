package html

import (
	"fmt"
	"io/fs"
	"iter"
	"reflect"
	"slices"

	"brownout/internal/analysis/historyformat"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// A ViolationDiagram holds the diagram of one consistency violation, and the path of porcupine's visualization, if
// the run has one.
type ViolationDiagram struct {
	text.Diagram
	PorcupinePage string
}

// maxConflicts is the maximum number of consistency violations that the page draws. result.json may list more.
const maxConflicts = 3

// drawnConflicts yields the first violation of each kind, with its index among all violations.
func drawnConflicts(r run.Result) iter.Seq2[int, run.Conflict] {
	return func(yield func(int, run.Conflict) bool) {
		drawn := map[string]bool{}
		for i, v := range text.AllViolations(r) {
			if !drawn[v.Label] && (len(drawn) == maxConflicts || !yield(i, v)) {
				return
			}
			drawn[v.Label] = true
		}
	}
}

// drawnSteps returns the steps of all stories on the page, those of the verdict first.
func drawnSteps(r run.Result) (steps []run.StoryStep) {
	if r.Story != nil {
		steps = slices.Concat(r.Story.Steps, r.Story.MoreLogs)
	}
	for _, v := range drawnConflicts(r) {
		if v.Story != nil {
			steps = slices.Concat(steps, v.Story.Steps, v.Story.MoreLogs)
		}
	}
	return steps
}

// violationStep returns the step that completes the evidence of a violation. Every section takes its time from there.
func violationStep(r run.Result) (_ run.StoryStep, ok bool) {
	if r.Verdict != run.Violation || r.Story == nil {
		return run.StoryStep{}, false
	}

	for _, step := range slices.Backward(r.Story.Steps) {
		if step.IsEvidence {
			return step, true
		}
	}
	return run.StoryStep{}, false
}

// conflictDiagrams returns the diagrams of [drawnConflicts], after the story of the verdict.
func conflictDiagrams(fsys fs.FS, r run.Result) (out []ViolationDiagram, err error) {
	for i, v := range drawnConflicts(r) {
		diagram, diagramErr := text.NewDiagram(v, r.Faults, historyformat.Terminology{})
		if diagramErr != nil {
			err = fmt.Errorf("%s: %w", run.ResultFile, diagramErr)
		}
		diagram.Again = "" // The header has that command.

		page := fmt.Sprintf("%s/%d%s", run.ViolationsDir, i+1, run.PorcupineSuffix)
		if _, err := fs.Stat(fsys, page); err != nil {
			page = ""
		}
		out = append(out, ViolationDiagram{diagram, page})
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
