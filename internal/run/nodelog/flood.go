package nodelog

import "time"

const (
	// A log is flooded above maxLinesPerWindow lines in floodWindow.
	maxLinesPerWindow = 100
	floodWindow       = int64(250 * time.Millisecond)
	// maxShapeBytes limits the part of a line that tells it from others. Debug lines often end with a payload.
	maxShapeBytes = 160
)

// A floodFilter finds the lines that add nothing to a flooded log: those that differ only in numbers and ids from an
// earlier line of the same window. A rare line in the flood thus passes.
type floodFilter struct {
	start  int64 // of the window
	lines  int
	shapes map[string]bool
	buffer []byte
}

func (f *floodFilter) isRepetition(line DatedEntry) bool {
	// The lines of several threads may be slightly out of order.
	if distance := line.Time.Start - f.start; max(distance, -distance) >= floodWindow || f.shapes == nil {
		*f = floodFilter{start: line.Time.Start, shapes: map[string]bool{}}
	}

	f.lines++
	if f.lines <= maxLinesPerWindow {
		return false
	}

	f.buffer = appendShape(f.buffer[:0], line.Text)
	if f.shapes[string(f.buffer)] {
		return true
	}
	f.shapes[string(f.buffer)] = true
	return false
}

// appendShape appends the start of a line without its words that have a digit.
func appendShape(shape []byte, line string) []byte {
	wordStart := len(shape)
	hasDigit := false

	for i := 0; i < len(line) && len(shape) < maxShapeBytes; i++ {
		c := line[i]
		isLetter := 'a' <= c|0x20 && c|0x20 <= 'z'

		switch {
		case '0' <= c && c <= '9':
			shape = shape[:wordStart]
			hasDigit = true
		case !isLetter:
			shape = append(shape, c)
			wordStart = len(shape)
			hasDigit = false
		case !hasDigit:
			shape = append(shape, c)
		}
	}
	return shape
}
