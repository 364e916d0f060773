package html

import (
	"math"

	"brownout/internal/history"
	"brownout/internal/run"
)

// A phaseLatencies holds the latency histograms of each phase, separately for reads and for writes.
type phaseLatencies struct {
	phases []run.Phase
	counts []opCounts // two entries for each phase: first the reads, then the writes
}

func newPhaseLatencies(phases []run.Phase) *phaseLatencies {
	return &phaseLatencies{phases, make([]opCounts, 2*len(phases))}
}

func (l *phaseLatencies) add(op *history.Op, timeout int64) {
	for i, p := range l.phases {
		if op.Due < p.Start || op.Due >= p.End || op.Kind == history.IntervalMean {
			continue
		}
		t := &l.counts[2*i]
		if !op.Kind.IsRead() {
			t = &l.counts[2*i+1]
		}
		t.recordOp(op, timeout)
	}
}

// pointsPerPercentileNine is the number of points on a percentile curve for each additional nine, such as from p99 to
// p99.9.
const pointsPerPercentileNine = 20

// charts returns a chart of latency by percentile for reads and one for writes, with a curve for each phase. A curve
// ends at the phase's slowest operation, because higher percentiles are unknown.
func (l *phaseLatencies) charts() (out []Chart) {
	for k, class := range []string{"reads", "writes"} {
		c := Chart{ID: "spread-" + class, Unit: "ns", XAxis: "share", Log: true}
		maxCount := int64(0)
		for i := range l.phases {
			maxCount = max(maxCount, l.counts[2*i+k].timed())
		}
		if maxCount < 2 {
			continue
		}
		last := int(math.Ceil(math.Log10(float64(maxCount)) * pointsPerPercentileNine))
		for x := range last + 1 {
			c.X = append(c.X, float64(x)/pointsPerPercentileNine)
		}
		for i, p := range l.phases {
			t := &l.counts[2*i+k]
			if t.timed() == 0 || p.Name == "warmup" {
				continue
			}
			values := make(Numbers, len(c.X))
			for at, x := range c.X {
				values[at] = math.NaN()
				if above := float64(t.timed()) * math.Pow(10, -x); above >= math.Pow(10, -1.0/pointsPerPercentileNine) {
					values[at] = t.quantile(1 - math.Pow(10, -x))
				}
			}
			colour := seriesColours[len(c.Lines)%len(seriesColours)]
			line := Line{Text: p.Name, Values: values, Colour: colour}
			for at, x := range c.X {
				if !math.IsNaN(values[at]) && t.isLowerBound(1-math.Pow(10, -x)) {
					line.Bounds = append(line.Bounds, at)
				}
			}
			c.Lines = append(c.Lines, line)
		}
		if len(c.Lines) > 0 {
			out = append(out, c)
		}
	}
	return out
}

// HeatMap is a heat map of operations by time and latency.
type HeatMap struct {
	Width  float64 `json:"width"`  // the width of a column, in seconds
	Rows   Numbers `json:"rows"`   // the latencies at which the rows begin and end, in ns
	Counts [][]int `json:"counts"` // the number of operations, indexed by column and then by row
}

// heatRowsPerDoubling is the number of heat map rows for each doubling of latency.
const heatRowsPerDoubling = 4

// heatMap returns the heat map of all operations, or nil if there are none. Each row merges several histogram buckets.
func (t *timeline) heatMap() *HeatMap {
	const bucketsPerRow = 1 << bucketBits / heatRowsPerDoubling
	low, high := bucketCount, 0
	for i := range t.slices {
		for row, n := range t.slices[i][0].buckets {
			if n > 0 {
				low, high = min(low, row/bucketsPerRow), max(high, row/bucketsPerRow)
			}
		}
	}
	if low > high {
		return nil
	}
	h := &HeatMap{Width: t.sliceSeconds()}
	for row := low; row <= high+1; row++ {
		h.Rows = append(h.Rows, float64(bucketStart(row*bucketsPerRow)))
	}
	for i := range t.slices {
		column := make([]int, high-low+1)
		for row, n := range t.slices[i][0].buckets {
			if n > 0 {
				column[row/bucketsPerRow-low] += int(n)
			}
		}
		h.Counts = append(h.Counts, column)
	}
	return h
}
