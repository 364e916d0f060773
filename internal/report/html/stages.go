package html

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strings"

	"brownout/internal/analysis/trace"
	"brownout/internal/quantity"
)

// A stageCategory groups related stages of a traced request, such as all network stages, for the charts.
type stageCategory struct {
	Name, Help string
	stages     []string // names or name prefixes of the stages in this category
}

// stageCategories lists the categories in the order in which they are matched. "stalled" comes first, because a stall
// occurs within another stage and would otherwise match that stage's category.
var stageCategories = []stageCategory{
	{
		"stalled", "the process was stopped or waited for a CPU",
		[]string{
			trace.StageRunQueueWait, trace.StageThrottled, trace.StageStopped, trace.StageGCPause,
			trace.StageGoSchedulerWait,
		},
	},
	{"client queue", "the request was due, and no client was free", []string{"waits in the client"}},
	{
		"network", "between the client and a node, or between nodes",
		[]string{"network ", "follower: network ", "follower: send", "follower: answer"},
	},
	{"queue", "behind other requests on the node", []string{
		"hand over", "proposal queue", "raft takes it",
		"to the senders", "apply queue", "answer queue", "wake", "commit",
	}},
	{"leader check", "the leader confirms its leadership to avoid a stale read", []string{"confirm leadership"}},
	{"leader disk", "write and fsync of the leader's log", []string{"leader's log: "}},
	{
		"follower disk", "write and fsync on the follower that completed the quorum",
		[]string{"follower: write", "follower: fsync", "follower: encode", "follower: index"},
	},
	{"lock", "wait for the state machine's lock", []string{"lock wait"}},
	{"downstream", "write-through to the cache before the response", []string{"downstream"}},
	{"processing", "encoding, decoding, reading and applying", []string{"decode", "encode", "read", "apply"}},
	{"not recorded", "not covered by any trace record", []string{trace.StageNotRecorded}},
}

// categoryColours holds the palette index for each entry of stageCategories.
var categoryColours = []int{7, 6, 5, 4, 3, 0, 2, 1, 8, 9, 10}

// categoryOf returns the index of a stage's category.
func categoryOf(stage string) int {
	for i, s := range stageCategories {
		for _, name := range s.stages {
			if strings.HasPrefix(stage, name) || strings.Contains(stage, ": "+name) {
				return i
			}
		}
	}
	return len(stageCategories) - 1
}

// A Waterfall is a waterfall diagram that shows the stages of one request as bars along a time axis.
type Waterfall struct {
	Title string
	// What is the caption below the title.
	What  string
	Steps []Bar
}

// A Bar is a row of a waterfall or timeline, with its position in percent of the width.
type Bar struct {
	Text, Note string
	// From is the bar's left edge and Wide its width, both in percent of the row.
	From, Wide float64
	Class      string
}

// requestTraces holds the charts and waterfalls that are built from the nodes' trace records.
type requestTraces struct {
	charts     []Chart
	waterfalls []Waterfall
	legend     []stageCategory // the categories that appear in the charts
	omitted    int             // number of periods without a waterfall
}

// maxWaterfalls is the maximum number of periods that get a waterfall.
const maxWaterfalls = 25

// maxStageSlices is the maximum number of time slices in a stage chart.
const maxStageSlices = 80

// readRequestTraces builds the latency breakdown of requests from an unbiased sample of traces. The result is empty for
// a target that writes no trace records.
func readRequestTraces(fsys fs.FS, end int64, periods []period) (*requestTraces, error) {
	out := &requestTraces{}
	notes, err := trace.Read(fsys, trace.Selector{Op: -1}, false)
	if errors.Is(err, trace.ErrNoRecords) {
		return out, nil
	}
	if err != nil {
		return out, err
	}
	traces := notes.RandomSample()
	if len(traces) == 0 {
		return out, nil
	}
	out.charts = stageCharts(traces, end)
	for _, s := range stageCategories {
		if slices.ContainsFunc(out.charts,
			func(c Chart) bool { return slices.ContainsFunc(c.Lines, func(l Line) bool { return l.Text == s.Name }) }) {
			out.legend = append(out.legend, s)
		}
	}
	for _, p := range periods[:min(len(periods), maxWaterfalls)] {
		out.waterfalls = append(out.waterfalls, medianWaterfall(p, traces))
	}
	out.omitted = max(len(periods)-maxWaterfalls, 0)
	for _, slowest := range notes.Select(trace.Selector{Op: -1, Slowest: 1}) {
		out.waterfalls = append(out.waterfalls, newWaterfall("Slowest request", slowest))
	}
	return out, nil
}

// medianWaterfall returns the waterfall of a period's median write, or of its median read if it has no traced write.
// traces must be sorted by latency.
func medianWaterfall(p period, traces []*trace.RequestTrace) Waterfall {
	for _, class := range []trace.Class{trace.Writes, trace.Reads} {
		in := slices.DeleteFunc(slices.Clone(traces), func(s *trace.RequestTrace) bool {
			return s.RecordedAsSlow || !p.contains(&s.Op) || trace.ClassOf(s.Op.Kind) != class
		})
		if len(in) > 0 {
			return newWaterfall("Typical "+strings.TrimSuffix(string(class), "s")+" during "+p.name, in[len(in)/2])
		}
	}
	return Waterfall{Title: "Typical request during " + p.name, What: "No request of the traced sample succeeded."}
}

// stageCharts returns a stacked chart for writes and one for reads, with the time per stage category in each time
// slice. It averages the requests between the 25th and 75th latency percentiles, so that the parts add up to a typical
// request.
func stageCharts(traces []*trace.RequestTrace, end int64) (charts []Chart) {
	width := max(end/maxStageSlices, 1e8)
	for _, class := range []trace.Class{trace.Writes, trace.Reads} {
		columns := make([][]*trace.RequestTrace, end/width+1)
		for _, s := range traces {
			if i := s.Op.Due / width; trace.ClassOf(s.Op.Kind) == class && !s.RecordedAsSlow && i >= 0 &&
				i < int64(len(columns)) {
				columns[i] = append(columns[i], s)
			}
		}
		c := Chart{ID: "stages-" + string(class), Unit: "ns", XAxis: "time", Stacked: true}
		sums := make([]Numbers, len(stageCategories))
		for i := range sums {
			sums[i] = make(Numbers, len(columns))
		}
		categoryTotals := make([]float64, len(stageCategories))
		for i, column := range columns {
			c.X = append(c.X, seconds(int64(i)*width+width/2))
			slices.SortFunc(column, func(a, b *trace.RequestTrace) int { return cmp.Compare(a.Op.Return-a.Op.Due, b.Op.Return-b.Op.Due) })
			middle := column[len(column)/4 : len(column)-len(column)/4]
			for _, s := range middle {
				for _, st := range s.Stages {
					k := categoryOf(st.Name)
					part := float64(st.Length()) / float64(len(middle))
					sums[k][i] += part
					categoryTotals[k] += part
				}
			}
			if len(middle) == 0 {
				for k := range sums {
					sums[k][i] = math.NaN()
				}
			}
		}
		all := 0.0
		for _, w := range categoryTotals {
			all += w
		}
		for k, s := range stageCategories {
			if categoryTotals[k] > all/200 { // A category below 0.5 % of the total would be invisible.
				c.Lines = append(c.Lines, Line{Text: s.Name, Values: sums[k], Colour: categoryColours[k]})
			}
		}
		if len(c.Lines) > 0 {
			charts = append(charts, c)
		}
	}
	return charts
}

// newWaterfall returns the waterfall of one traced request. It merges consecutive short stages into one row.
func newWaterfall(title string, s *trace.RequestTrace) Waterfall {
	took := max(s.Op.Return-s.Op.Due, 1)
	j := Waterfall{Title: title, What: fmt.Sprintf("%s of key %s, due at %s: latency %s, served by %s",
		s.Op.Kind, s.Op.Key, quantity.TimeOffset(s.Op.Due), quantity.Time(took), s.Node)}
	type part struct {
		trace.Stage
		numShort int
	}
	var parts []part
	for _, st := range s.Stages {
		short := st.Length() < took/40
		if k := len(parts) - 1; short && k >= 0 && parts[k].numShort > 0 {
			parts[k].End = st.End
			parts[k].numShort++
			continue
		}
		numShort := 0
		if short {
			numShort = 1
		}
		parts = append(parts, part{st, numShort})
	}
	for _, p := range parts {
		at := categoryOf(p.Name)
		b := Bar{
			Text: trace.StageLabel(p.Name), Note: quantity.Time(p.Length()),
			Class: fmt.Sprint("fill", categoryColours[at]),
		}
		if p.Node != "" && !strings.Contains(p.Name, p.Node) {
			b.Text += ", " + p.Node
		}
		if p.numShort > 1 {
			b.Text = fmt.Sprintf("%d short stages", p.numShort)
			b.Class = "soft"
		}
		b.From = percent(p.Start-s.Op.Due, took)
		b.Wide = max(percent(p.Length(), took), 0.4)
		j.Steps = append(j.Steps, b)
	}
	return j
}

func percent(part, whole int64) float64 {
	return math.Round(1000*float64(part)/float64(max(whole, 1))) / 10
}
