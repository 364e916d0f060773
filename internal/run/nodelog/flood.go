package nodelog

import "time"

// A log is flooded above maxLinesPerWindow lines in floodWindow.
const (
	maxLinesPerWindow = 100
	floodWindow       = int64(250 * time.Millisecond)
)

// A FloodFilter finds the lines that add nothing to a flooded log: those with the shape of a recent one. A rare line in
// the flood thus passes. It takes a fraction of the time that matching a pattern does. The zero value is ready for use.
type FloodFilter struct {
	start  int64 // of the window
	lines  int
	shapes map[shape]bool
}

// IsRepetition reports whether a line may be skipped. It must be called for each line of a file, in order.
func (f *FloodFilter) IsRepetition(at int64, line string) bool {
	// The lines of several threads may be slightly out of order.
	if distance := at - f.start; max(distance, -distance) >= floodWindow || f.shapes == nil {
		*f = FloodFilter{start: at, shapes: map[shape]bool{}}
	}

	f.lines++
	if f.lines <= maxLinesPerWindow {
		return false
	}

	s := shapeOf(line)
	isKnown := f.shapes[s]
	f.shapes[s] = true
	return isKnown
}

// A shape has the lengths of a line's first words, without those that contain a digit. The lines from one statement of
// a program thus have few shapes, whatever their numbers, ids and keys.
type shape [24]uint8

func shapeOf(line string) (s shape) {
	word := 0
	hasDigit := false

	for i := 0; i < len(line) && word < len(s); i++ {
		c := line[i]
		isLetter := 'a' <= c|0x20 && c|0x20 <= 'z'

		switch {
		case '0' <= c && c <= '9':
			s[word] = 0
			hasDigit = true
		case isLetter && !hasDigit:
			s[word]++
		case !isLetter && s[word] > 0:
			word++
		case !isLetter:
			hasDigit = false
		}
	}
	return s
}
