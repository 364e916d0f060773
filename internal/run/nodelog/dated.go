package nodelog

import (
	"errors"
	"io/fs"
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

// Place returns the line's file and number.
func (e DatedEntry) Place() run.LogPlace { return run.LogPlace{File: e.File, Line: e.LineNumber} }

// IsRough reports whether the line is dated only by a period.
func (e DatedEntry) IsRough() bool { return e.Time.Length() > 0 }

// ScanDated calls visit for each line of the node's log files, file by file. marks are those of the node. isDated is
// false for a line that has neither a timestamp nor a mark.
func (l Log) ScanDated(marks []Mark, clock Clock, visit func(line DatedEntry, isDated bool)) error {
	var errs []error
	for file, name := range l.Files() {
		clock := clock // Each file has its own time zone.
		later := marks

		err := Scan(l.FS, name, func(e Entry) {
			for len(later) > 0 && later[0].Sizes[file] <= e.Offset {
				later = later[1:]
			}

			line := DatedEntry{Entry: e, File: name}
			isDated := line.date(&clock, later)
			visit(line, isDated)
		})
		if !errors.Is(err, fs.ErrNotExist) { // A node need not have written to the file.
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// maxStampError is how far a line's timestamp may lie outside the period in which the line reached its file.
const maxStampError = int64(100 * time.Millisecond)

// date sets the time of a line, and reports whether it has one. The first of marks, if any, covers the line.
func (e *DatedEntry) date(clock *Clock, marks []Mark) bool {
	stamp, isCoarse, hasStamp := clock.Time(plainLine(e.Text))
	e.Time = run.Span{Start: int64(stamp), End: int64(stamp)}
	if isCoarse {
		e.Time.End += int64(time.Second)
	}
	if len(marks) == 0 {
		return hasStamp
	}

	written := marks[0].Span
	if isBeforeLoad := written.End < 0; isBeforeLoad {
		written.Start = min(int64(clock.From), written.End-1)
	}

	// A fault may have changed the node's clock, so a timestamp counts only if the marks confirm it.
	if !hasStamp || isCoarse || !written.Widen(maxStampError).Contains(int64(stamp)) {
		e.Time = written
	}
	return true
}

// ScanSpan calls visit for each line that the node logged during a span, file by file. It skips the repetitions in a
// flood of lines, so that visit may be slow.
func (l Log) ScanSpan(marks []Mark, clock Clock, span run.Span, visit func(DatedEntry)) {
	var flood FloodFilter
	_ = l.ScanDated(marks, clock, func(line DatedEntry, isDated bool) { // A damaged file still has its first lines.
		if isDated && span.Touches(line.Time) && !flood.IsRepetition(line.Time.Start, line.Text) {
			visit(line)
		}
	})
}
