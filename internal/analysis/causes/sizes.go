package causes

import (
	"io/fs"

	"brownout/internal/history"
	"brownout/internal/run"
)

// sizeStep is the resolution in time of [valueSizes].
const sizeStep = second / 10

// valueSizes holds the sizes of the values that the built-in load wrote. The key is the time at which the writes were
// due, divided by sizeStep.
type valueSizes map[int64]sizeSum

type sizeSum struct{ writes, bytes float64 }

// readValueSizes reads the sizes of the puts and compare-and-swaps in the history. defaultSize is the size of a value
// that does not state its own. It is 0 for an external load tool, and the result is then empty.
func readValueSizes(fsys fs.FS, defaultSize int) valueSizes {
	sizes := valueSizes{}
	if defaultSize == 0 {
		return sizes
	}
	// The error is ignored, because package diagnose reports a damaged history.
	_, _ = history.Scan(fsys, func(op *history.Op) {
		if op.Phase != "" || op.Value == nil || (op.Kind != history.Put && op.Kind != history.CAS) {
			return
		}
		size, ok := history.ParseSizeSuffix(*op.Value)
		if !ok {
			size = max(defaultSize, len(*op.Value))
		}
		sum := sizes[op.Due/sizeStep]
		sizes[op.Due/sizeStep] = sizeSum{sum.writes + 1, sum.bytes + float64(size)}
	}, run.HistoryFile, run.SpoolFile)
	return sizes
}

// meanDuring returns the mean size of the writes that were due in s, or 0 if there was none.
func (v valueSizes) meanDuring(s run.Span) float64 {
	var total sizeSum
	for step := s.Start / sizeStep; step < s.End/sizeStep; step++ {
		total.writes += v[step].writes
		total.bytes += v[step].bytes
	}
	return total.bytes / max(total.writes, 1)
}
