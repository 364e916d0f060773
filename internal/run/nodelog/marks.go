package nodelog

import (
	"encoding/json"
	"io/fs"
	"math"
	"slices"

	"brownout/internal/run"
)

// Many programs log no time, so a run samples the size of each log. That dates every line.

// A Mark is one line of [run.LogMarksFile]. It says that a node's log grew to Sizes during the span. A node's first mark
// has a negative span, and covers all that the node logged before the load.
type Mark struct {
	run.Span
	Node  string   `json:"node"`
	Sizes Position `json:"sizes"`
}

// ReadMarks returns the marks of each node. A run has none if it is old, or if its load never started.
func ReadMarks(runDir fs.FS) map[string][]Mark {
	marks := map[string][]Mark{}
	_ = Scan(runDir, run.LogMarksFile, func(line Entry) { // Without the file, no line has a time.
		var m Mark
		if isWhole := json.Unmarshal([]byte(line.Text), &m) == nil; isWhole {
			marks[m.Node] = append(marks[m.Node], m)
		}
	})
	return marks
}

// TimesOf returns the periods in which the node logged a matching line, the latest first. It searches only the last few
// MiB of a long log. marks must not be empty.
func (l Log) TimesOf(marks []Mark, matches func(line string) bool) (times []run.Span) {
	end := l.End()
	afterLastMark := run.Span{Start: marks[len(marks)-1].End, End: math.MaxInt64 / 2}
	marks = append(slices.Clip(marks), Mark{Span: afterLastMark, Sizes: end})

	for i, m := range slices.Backward(marks) {
		var from Position
		if i > 0 {
			from = marks[i-1].Sizes
		}
		for file := range from {
			from[file] = max(from[file], end[file]-maxReadBytes)
		}

		if slices.ContainsFunc(l.readLines(from, m.Sizes), func(line logLine) bool { return matches(line.text) }) {
			times = append(times, m.Span)
		}
	}
	return times
}
