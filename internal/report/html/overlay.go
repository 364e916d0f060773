package html

import (
	"cmp"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strings"

	"brownout/internal/history"
	"brownout/internal/run"
)

// MaxOverlaidRuns is the maximum number of runs that [Overlay] can overlay in one chart.
const MaxOverlaidRuns = 6

// Overlay returns charts that overlay the given runs, named A, B and so on, on a time axis that is zero at each run's
// first fault. It also returns messages about data that could not be read.
func Overlay(runs []fs.FS) (Charts, []string, error) {
	if len(runs) == 0 || len(runs) > MaxOverlaidRuns {
		return Charts{}, nil, fmt.Errorf("%d runs: want 1 to %d", len(runs), MaxOverlaidRuns)
	}
	all := make([]*alignedRun, len(runs))
	width := initialSliceWidth
	before := int64(0)
	after := int64(0)
	for i, fsys := range runs {
		r, err := readRun(fsys)
		if err != nil {
			return Charts{}, nil, fmt.Errorf("run %s: %w", runLetter(i), err)
		}
		a := alignAtFirstFault(r)
		width = max(width, a.minSliceWidth())
		before = max(before, a.origin)
		after = max(after, a.end-a.origin)
		all[i] = a
	}
	// Use one slice width for all runs, and make a slice begin at time zero.
	width = max(width, (before+after)/maxDrawnSlices)
	before = (before + width - 1) / width * width
	tasks := make([]*pageTask, len(all))
	for i, a := range all {
		a.timeline.width = width
		shift := before - a.origin
		a.timeline.load = run.Span{Start: shift, End: shift + a.end}
		tasks[i] = &pageTask{missingOnError: "some or all operations", compute: func() error {
			return a.forEachOp(func(op *history.Op) {
				moved := *op
				moved.Due += shift
				moved.Call += shift
				moved.Return += shift
				// Skip operations that return after the last time slice, because they would make the timeline widen its
				// slices.
				if moved.Due >= 0 && moved.Return/width < maxSlices {
					a.timeline.add(&moved)
				}
			})
		}}
	}
	all[0].runTasks(tasks...)
	data := Charts{Start: -seconds(before), End: seconds(after), Phases: []Band{}, Faults: []Band{}, Marks: []Mark{}}
	var lacks []string
	for i, a := range all {
		a.timeline.computeTotals()
		name := runLetter(i)
		for _, f := range a.result.Faults {
			b := Band{
				Start: seconds(f.Start - a.origin), End: seconds(f.End - a.origin),
				Text: faultLabel(f), ShortText: f.ID,
			}
			// With this many bands, simplifyBands will drop all labels, so the labels of equal faults need not be
			// merged.
			if f.End > f.Start && len(data.Faults) > maxLabelled {
				data.Faults = append(data.Faults, b)
			} else if f.End > f.Start {
				data.addFault(b, name)
			}
		}
		for _, m := range a.marks() {
			m.At -= seconds(a.origin)
			m.Text = name + ": " + m.Text
			data.Marks = append(data.Marks, m)
		}
		if len(a.timeline.slices) == 0 && len(a.gaps) == 0 {
			lacks = append(lacks, name+" has no operations to chart.")
		}
		for _, g := range a.gaps {
			lacks = append(lacks, fmt.Sprintf("%s lacks %s. %s.", name, g.Lacks, g.Why))
		}
	}
	data.Faults = simplifyBands(data.Faults, data.End-data.Start)
	data.Marks = dropExcessMarks(data.Marks)
	slices.SortStableFunc(data.Marks, func(a, b Mark) int { return cmp.Compare(a.At, b.At) })
	data.Charts = overlayCharts(all, before)
	return data, lacks, nil
}

// addFault adds the band of a fault in the run named runName. If another run had the same fault at about the same time,
// it adds runName to that band's label instead.
func (c *Charts) addFault(b Band, runName string) {
	const tolerance = 0.25 // how far apart, in seconds, two runs' faults may start or end and still share a band
	i := slices.IndexFunc(c.Faults, func(o Band) bool {
		return o.Fault == b.Text && math.Abs(o.Start-b.Start) < tolerance && math.Abs(o.End-b.End) < tolerance
	})
	if i < 0 {
		i = len(c.Faults)
		c.Faults = append(c.Faults, Band{Start: b.Start, End: b.End, Fault: b.Text})
	}

	shared := &c.Faults[i]
	if !slices.Contains(shared.Runs, runName) {
		shared.Runs = append(shared.Runs, runName)
	}
	names := strings.Join(shared.Runs, ", ")
	shared.Text = names + ": " + b.Text
	shared.ShortText = names + ": " + b.ShortText
}

// runLetter returns the name of the i-th overlaid run: A, B and so on.
func runLetter(i int) string { return string(rune('A' + i)) }

// An alignedRun is a run whose times are counted from its first fault.
type alignedRun struct {
	*runData
	// origin is the time at which the run is aligned, and end is the end of its last phase, both in ns.
	origin, end int64
	ops         int64
	timeline    *timeline
}

func alignAtFirstFault(r *runData) *alignedRun {
	a := &alignedRun{runData: r, timeline: r.emptyTimeline()}
	a.end = a.timeline.load.End
	for _, p := range r.result.Phases {
		a.ops += p.Ops["all"].Response.N
		if p.Name == "baseline" { // A run without faults is aligned at the end of its baseline.
			a.origin = p.End
		}
	}
	first := int64(math.MaxInt64)
	for _, f := range r.result.Faults {
		if f.End > f.Start {
			first = min(first, f.Start)
		}
	}
	if first < math.MaxInt64 {
		a.origin = first
	}
	return a
}

// minSliceWidth returns the narrowest slice width, in ns, that gives few enough slices to draw and enough operations in
// each.
func (a *alignedRun) minSliceWidth() int64 {
	return max(a.end/maxDrawnSlices, minOpsPerSlice*a.end/max(a.ops, minOpsPerSlice*minDrawnSlices))
}

func overlayCharts(all []*alignedRun, nsBeforeFault int64) []Chart {
	longest := slices.MaxFunc(all,
		func(a, b *alignedRun) int { return cmp.Compare(len(a.timeline.slices), len(b.timeline.slices)) })
	x := longest.timeline.midpoints()
	for i := range x {
		x[i] = math.Round(1e3*(x[i]-seconds(nsBeforeFault))) / 1e3
	}
	charts := []Chart{
		{ID: "beside-p50", Unit: "ns", XAxis: "time", Log: true, ShowLabels: true, X: x},
		{ID: "beside-p99", Unit: "ns", XAxis: "time", Log: true, X: x},
		{ID: "beside-throughput", Unit: "per_s", XAxis: "time", X: x},
	}
	for i, a := range all {
		t := a.timeline
		done := t.ratePerSecond("all", func(c *opCounts) int64 { return c.completed })
		for k, line := range []Line{
			t.latencyLine(latencyCurve{"p50", "all"}, runLetter(i), i),
			t.latencyLine(latencyCurve{"p99", "all"}, runLetter(i), i),
			{Text: runLetter(i), Colour: i, Values: done},
		} {
			for len(line.Values) < len(x) {
				line.Values = append(line.Values, math.NaN())
			}
			charts[k].Lines = append(charts[k].Lines, line)
		}
	}
	return charts
}
