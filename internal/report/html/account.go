package html

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// stateStyles holds the label and colour of each state, such as on CPU or waiting for the disk, into which the time of
// a thread or a request is broken down.
var stateStyles = map[run.State]struct {
	label  string
	colour int
}{
	run.OnCPU:           {"on CPU", 2},
	run.InCodec:         {"serialization", 5},
	run.InGC:            {"GC", 8},
	run.Runnable:        {"runnable", 4},
	run.Throttled:       {"throttled", 1},
	run.InDisk:          {"disk", 0},
	run.OnLocks:         {"locks", 3},
	run.OnMemory:        {"memory", 7},
	run.NotRunning:      {"stopped", 6},
	run.Exited:          {"down", 11},
	run.OnLink:          {"network", 9},
	run.OnDownstream:    {"downstream", 9},
	run.AsleepInProgram: {"blocked", 6},
	run.Queued:          {"queue", 10},
	run.Unexplained:     {"unattributed", 10},
	otherStates:         {"other", 10},
}

// threadTimeWindowCount returns the number of time windows in the thread-time charts of a run that ends at end. Windows
// are kept at least 400 ms long where possible, so that each spans several telemetry samples.
func threadTimeWindowCount(end int64) int { return int(min(max(end/4e8, 2), 80)) }

// threadTimeCharts returns a stacked chart of thread time for each node. All charts share one scale.
func threadTimeCharts(accounts []run.Account) (cells []ChartCell, charts []Chart) {
	var x Numbers
	times := map[string]map[run.State]Numbers{} // thread time in each window, by node and state
	shown := map[run.State]bool{}
	top := 0.0
	for i, a := range accounts {
		x = append(x, seconds((a.Start+a.End)/2))
		for _, n := range a.Nodes {
			if times[n.Node] == nil {
				times[n.Node] = map[run.State]Numbers{}
				cells = append(cells, ChartCell{fmt.Sprint("account-", len(cells)), n.Node})
				for _, state := range run.States {
					times[n.Node][state] = slices.Repeat(Numbers{math.NaN()}, len(accounts))
				}
			}
			sum := 0.0
			for _, state := range run.States {
				times[n.Node][state][i] = n.Time[state]
				sum += n.Time[state]
				shown[state] = shown[state] || n.Time[state] > 0.001
			}
			top = max(top, sum)
		}
	}
	if top == 0 {
		return nil, nil
	}
	for _, cell := range cells {
		c := Chart{ID: cell.ID, Unit: "share", XAxis: "time", Stacked: true, Top: top, X: x}
		for _, state := range run.States {
			if s := stateStyles[state]; shown[state] {
				c.Lines = append(c.Lines, Line{Text: s.label, Colour: s.colour, Values: times[cell.Node][state]})
			}
		}
		charts = append(charts, c)
	}
	return cells, charts
}

// A latencyBreakdown shows how the mean latency of requests in one time window divides among nodes and states.
type latencyBreakdown struct {
	Title, Note string
	Steps       []Bar
	Links       []run.LinkAccount // the slowest links, at most maxBreakdownRows
}

// maxBreakdownRows is the maximum number of latency parts, and of links, that are listed for a window.
const maxBreakdownRows = 8

// latencyBreakdowns returns the latency breakdowns of a diagnosis in time order. All bars share one scale.
func latencyBreakdowns(accounts []run.Account, phases []run.Phase) (out []latencyBreakdown) {
	longest := 0.0
	for _, a := range accounts {
		longest = max(longest, a.Latency)
	}
	for _, a := range slices.Backward(accounts) {
		if len(a.Parts) == 0 {
			continue
		}
		t := latencyBreakdown{
			Title: fmt.Sprintf("%s, %s to %s", windowName(a, phases), text.FormatRunTime(a.Start),
				text.FormatRunTime(a.End)),
			Note: fmt.Sprintf("%s took %s on average; %.0f/s offered, %.0f/s served", a.Of,
				quantity.Time(int64(a.Latency)), a.Offered, a.Served),
		}
		if a.Source == run.FromKernel {
			t.Note += "; estimated from kernel and socket statistics"
		}
		from := 0.0
		for _, p := range mergeSmallParts(a.Parts) {
			width := percent(int64(p.NS), int64(longest))
			label := cmp.Or(stateStyles[p.State].label, string(p.State))
			t.Steps = append(t.Steps, Bar{
				Text: strings.Trim(fmt.Sprintf("%s, %s – %s", label, p.Node, p.Peer), ", –"),
				Note: fmt.Sprintf("%s, %.0f %%", quantity.Time(int64(p.NS)), 100*p.Share),
				From: from, Wide: max(width, 0.4), Class: fmt.Sprint("fill", stateStyles[p.State].colour),
			})
			from += width
		}
		t.Links = slices.SortedStableFunc(slices.Values(a.Links), func(a, b run.LinkAccount) int {
			return cmp.Compare(b.Delay+b.Queue, a.Delay+a.Queue)
		})[:min(len(a.Links), maxBreakdownRows)]
		out = append(out, t)
	}
	return out
}

// otherStates is the pseudo-state of the last row of a latency breakdown, which sums the parts that have no row of
// their own.
const otherStates run.State = "other"

// mergeSmallParts merges the smallest parts of a latency breakdown into one, so that the rows are few and still sum to
// the latency.
func mergeSmallParts(all []run.Part) (rows []run.Part) {
	rest := run.Part{State: otherStates}
	for _, p := range all {
		if len(rows) < maxBreakdownRows && p.Share >= 0.005 {
			rows = append(rows, p)
			continue
		}
		rest.NS += p.NS
		rest.Share += p.Share
	}
	if rest.NS > 0 {
		rows = append(rows, rest)
	}
	return rows
}

// windowName returns the title of the time window that a covers. The diagnosis may compare a slowdown with any faster
// period. If that period lies outside the baseline phase, its title is "reference" instead of "baseline".
func windowName(a run.Account, phases []run.Phase) string {
	const slack = 1e8 // the telemetry sampling interval, in ns
	baselineContains := func(p run.Phase) bool { return p.Name == "baseline" && a.Start > p.Start-slack && a.End < p.End+slack }
	switch {
	case a.Window == run.WholeRun:
		return "whole run"
	case a.Window == run.BaselineWindow && !slices.ContainsFunc(phases, baselineContains):
		return "reference"
	}
	return string(a.Window)
}
