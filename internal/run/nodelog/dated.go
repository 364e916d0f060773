package nodelog

import (
	"sort"
	"time"

	"brownout/internal/run"
)

// A DatedEntry is a line of a node's log with its time in the run.
type DatedEntry struct {
	Entry
	File string // relative to the run's directory
	// Time is the instant of a precise timestamp, or else the period in which the line reached its file.
	Time run.Span
}

// ScanSpan calls visit for each line that the node logged during a span, file by file. marks are those of the node.
// Without marks, it skips the lines that lack a precise timestamp.
func (l Log) ScanSpan(marks []Mark, clock Clock, span run.Span, visit func(DatedEntry)) {
	for file, name := range l.Files() {
		clock := clock // Each file has its own time zone.

		_ = Scan(l.FS, name, func(e Entry) { // A node need not have written to the file.
			i := sort.Search(len(marks), func(i int) bool { return marks[i].Sizes[file] > e.Offset })
			isMarked := i < len(marks)
			if isMarked && !marks[i].Touches(span.Widen(maxStampError)) {
				return
			}

			stamp, isCoarse, hasStamp := clock.Time(plainLine(e.Text))
			at := int64(stamp)
			line := DatedEntry{Entry: e, File: name, Time: run.Span{Start: at, End: at}}
			isPrecise := hasStamp && !isCoarse

			// A fault may have changed the node's clock, so a timestamp counts only if the marks confirm it.
			if isMarked && (!isPrecise || !marks[i].Widen(maxStampError).Contains(at)) {
				line.Time = marks[i].Span
			}
			if (isMarked || isPrecise) && span.Touches(line.Time) {
				visit(line)
			}
		})
	}
}

// maxStampError is how far a line's timestamp may lie outside the period in which the line reached its file.
const maxStampError = int64(100 * time.Millisecond)
