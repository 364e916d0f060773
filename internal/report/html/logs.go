package html

import (
	"cmp"
	"errors"
	"fmt"
	"html/template"
	"math"
	"math/bits"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/escape"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/run/nodelog"
)

// Limits on the size of the page's log section.
const (
	logBudgetBytes       = 400_000 // the bytes of HTML that the list of log lines may take
	logRowOverheadBytes  = 110     // the bytes of markup that each line adds to its text
	maxExcerpts          = 4
	maxAnchors           = 60         // the maximum number of faults around whose start and end log lines are kept
	maxExcerptDistanceNS = int64(3e9) // how far from a failure's time the lines of its excerpt may be, in ns
	maxLogRateSlices     = 120
	minLogRateSliceNS    = 250e6 // a line without a timestamp is dated no more precisely
)

// nodeLogs holds the log lines of all nodes that are candidates for the page.
type nodeLogs struct {
	files    []*logFile
	failures []failurePoint
	events   []eventRow // events to show between the log lines
	end      int64      // of the run, and of the log-rate chart
}

// A failurePoint is a point in time that explains why the run did not pass, such as a violation or the exit of a node.
type failurePoint struct {
	title string
	at    int64
	node  string     // the node whose log is relevant; "" for all nodes
	story *run.Story // what led up to it, if that is known
}

// A logView is the log section of the page.
type logView struct {
	Excerpts     []excerpt
	Rows         []logRow
	Files        []logFileView
	Nodes        []string
	Shown, Total int
	Timed        bool // whether any line has a time
	Charted      bool // whether the log-rate chart is drawn
}

// An excerpt is a titled group of the log lines around a failure.
type excerpt struct {
	Title string
	Rows  []logRow
}

// A logRow is a log line, or an event between the lines.
type logRow struct {
	Time  string // formatted time since the start of the run; "" if the line has none
	At    string // the same time in seconds, for the script
	Node  string // the node that logged the line; "" for an event
	Place string // the name of the file, and the line number
	Text  string
	Class string
}

// A logFileView counts the lines of one log file: those shown, all lines, and those without a time.
type logFileView struct {
	Name                  string
	Shown, Total, Untimed int
}

// readLogs scans the logs of all nodes. On an error it returns what could be read.
func (r *runData) readLogs(res run.Result, end int64) (*nodeLogs, error) {
	out := &nodeLogs{failures: r.failurePoints(res), end: end}
	anchors, quoted := logAnchors(res, out.failures)
	marks := nodelog.ReadMarks(r.fsys)
	clock := nodelog.NewClock(r.events, end)
	numSlices := min(max(end/minLogRateSliceNS, 1), maxLogRateSlices)

	var errs []error
	for _, node := range r.nodeNames() {
		blank := logScanner{anchors: anchors, quoted: quoted, end: end, lastTime: int64(clock.From), stride: 1}
		blank.contextLeft[priorityWarningOrEnd] = contextLines
		if i := slices.IndexFunc(res.FailedNodes, func(n run.FailedNode) bool { return n.Node == node }); i >= 0 {
			blank.firstError = res.FailedNodes[i].FirstError
		}

		var scanners []*logScanner
		err := nodelog.NewLog(r.fsys, node).ScanDated(marks[node], clock, func(e nodelog.DatedEntry, isDated bool) {
			if len(scanners) == 0 || scanners[len(scanners)-1].name != e.File {
				s := blank
				s.logFile = &logFile{node: node, name: e.File, keptLines: map[int]logLine{}}
				s.linesPerSlice = make([]int, numSlices)
				scanners = append(scanners, &s)
			}
			scanners[len(scanners)-1].add(e, isDated)
		})
		errs = append(errs, err)

		for _, s := range scanners {
			s.finish()
			out.files = append(out.files, s.logFile)
		}
	}
	return out, errors.Join(errs...)
}

// logAnchors returns the times around which lines are kept, in order, and the times of the lines that stories quote.
func logAnchors(res run.Result, failures []failurePoint) (anchors []logAnchor, quoted map[run.LogPlace]int64) {
	for _, f := range failures {
		anchors = append(anchors, logAnchor{f.at, priorityFailure})
	}
	for _, f := range res.Faults[:min(len(res.Faults), maxAnchors)] {
		if f.End > f.Start {
			anchors = append(anchors, logAnchor{f.Start, priorityFault}, logAnchor{f.End, priorityFault})
		}
	}

	quoted = map[run.LogPlace]int64{}
	for _, step := range slices.Backward(drawnSteps(res)) { // The first story has the last word.
		anchors = append(anchors, logAnchor{step.At, priorityStory})
		if step.Log != nil {
			quoted[step.Log.LogPlace] = step.At
		}
	}

	slices.SortFunc(anchors, func(a, b logAnchor) int { return cmp.Compare(a.at, b.at) })
	return anchors, quoted
}

// failurePoints returns the points in time that explain a verdict other than pass, the most important first.
func (r *runData) failurePoints(res run.Result) (out []failurePoint) {
	if res.Verdict == run.Pass {
		return nil
	}
	if violation, ok := violationStep(res); ok {
		out = append(out, failurePoint{title: "the violation", at: violation.At, story: res.Story})
	} else if conflicts := res.Consistency.Violations; len(conflicts) > 0 { // A damaged run may have no story.
		out = append(out, failurePoint{title: "the violation", at: conflicts[0].At})
	}
	for _, e := range r.events {
		switch {
		case e.Type == run.ViolationFound && len(out) == 0:
			out = append(out, failurePoint{title: "the violation", at: e.T})
		case e.Type == run.StoreFailed:
			out = append(out, failurePoint{title: "the failure of the store", at: e.T})
		case isUnexpectedExit(e):
			out = append(out, failurePoint{title: "the exit of " + e.Node, at: e.T, node: e.Node})
		}
	}
	for _, e := range res.Expectations {
		s, err := expect.ParseFromResult(e, res)
		if err != nil || e.Verdict != run.Fail || s.Kind != expect.Comparison {
			continue
		}
		if periods, _ := expect.MeasuredPeriods(s, metricSource(res)); len(periods) > 0 {
			out = append(out, failurePoint{title: "the start of the period of “" + e.Text + "”", at: periods[0].Start})
			break
		}
	}
	return out[:min(len(out), maxExcerpts)]
}

// buildLogView returns the log section with about budget bytes of lines, or nil if no node logged anything.
func (l *nodeLogs) buildLogView(res run.Result, budget int) *logView {
	if l == nil || len(l.files) == 0 {
		return nil
	}
	v := &logView{Excerpts: l.excerpts(res)}
	lines := l.selectLines(budget)
	shown := map[*logFile]int{}
	for _, line := range lines {
		shown[line.file]++
	}
	for _, f := range l.files {
		v.Files = append(v.Files, logFileView{f.name, shown[f], f.totalLines, f.totalLines - f.timedLines})
		v.Shown += shown[f]
		v.Total += f.totalLines
		v.Timed = v.Timed || f.timedLines > 0
		if !slices.Contains(v.Nodes, f.node) {
			v.Nodes = append(v.Nodes, f.node)
		}
	}

	if v.Timed {
		v.Rows = l.mergeRows(lines, l.events)
	} else {
		v.Rows = l.mergeRows(lines, nil)
	}
	return v
}

// mergeRows returns lines and events in the order of time. The events must be in that order.
func (l *nodeLogs) mergeRows(lines []logLine, events []eventRow) (rows []logRow) {
	flush := func(until int64) {
		for ; len(events) > 0 && events[0].t <= until; events = events[1:] {
			e := events[0]
			rows = append(rows, logRow{Time: e.Time, At: e.At, Text: e.What, Class: "event"})
		}
	}

	for _, line := range l.mergeByTime(lines) {
		flush(line.sortKey)
		rows = append(rows, line.row())
	}
	flush(math.MaxInt64)
	return rows
}

// selectLines returns the most important lines that fit in budget bytes. It takes lines from the files round-robin, so
// that one noisy node cannot crowd out the others. It takes sampled lines in bit-reversed order, so that they stay
// spread over the whole file when the budget runs out.
func (l *nodeLogs) selectLines(budget int) (out []logLine) {
	type candidate struct {
		logLine
		turn int
	}
	var all []candidate
	for _, f := range l.files {
		var turns [prioritySampled + 1]int
		for _, line := range f.lines() {
			turn := turns[line.priority]
			turns[line.priority]++
			if line.priority == prioritySampled {
				turn = int(bits.Reverse16(uint16(turn)))
			}
			all = append(all, candidate{line, turn})
		}
	}
	slices.SortStableFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.priority, b.priority), cmp.Compare(a.turn, b.turn))
	})
	for _, c := range all {
		markup := escape.NonGraphic(template.HTMLEscapeString(c.Text))
		budget -= logRowOverheadBytes + len(markup) + 4*strings.Count(markup, "+")
		if budget < 0 { // Each "+" costs 4 extra bytes, because html/template escapes it.
			break
		}
		out = append(out, c.logLine)
	}
	return out
}

// mergeByTime sorts lines by time and keeps the order within each file. Files without timestamps come last.
func (l *nodeLogs) mergeByTime(lines []logLine) []logLine {
	slices.SortFunc(lines, func(a, b logLine) int {
		byFile := cmp.Compare(slices.Index(l.files, a.file), slices.Index(l.files, b.file))
		return cmp.Or(byFile, cmp.Compare(a.LineNumber, b.LineNumber))
	})
	for i := range lines {
		line := &lines[i]
		line.sortKey = line.at
		switch {
		case line.file.timedLines == 0:
			line.sortKey = math.MaxInt64
		case i > 0 && lines[i-1].file == line.file:
			line.sortKey = max(line.at, lines[i-1].sortKey)
		}
	}
	slices.SortStableFunc(lines, func(a, b logLine) int { return cmp.Compare(a.sortKey, b.sortKey) })
	return lines
}

// excerpts returns the lines around each failure: first around the errors of failed nodes, then around the times that
// explain the verdict.
func (l *nodeLogs) excerpts(res run.Result) (out []excerpt) {
	covered := map[string]bool{}
	for _, f := range l.files {
		number := f.failureLine
		title := "Around the error of " + f.node
		if number == 0 && res.Verdict != run.Pass && len(res.FailedNodes) == 0 {
			number = f.firstFatalLine
			title = "Around the first serious error of " + f.node
		}
		lines := f.lines()
		i := slices.IndexFunc(lines, func(line logLine) bool { return line.LineNumber == number })
		if i < 0 {
			continue
		}
		e := excerpt{Title: title}
		for _, line := range lines[max(i-contextLines, 0):min(i+contextLines+1, len(lines))] {
			row := line.row()
			if line.LineNumber == number {
				row.Class += " culprit"
			}
			e.Rows = append(e.Rows, row)
		}
		out = append(out, e)
		covered[f.node] = true
	}
	for _, at := range l.failures {
		if e := l.excerptAround(at); !covered[at.node] && len(e.Rows) > 0 {
			out = append(out, e)
		}
	}
	return out[:min(len(out), maxExcerpts)]
}

// excerptAround returns the lines nearest in time to a failure, and those that its story quotes. The events in between
// and the failure itself are marked.
func (l *nodeLogs) excerptAround(failure failurePoint) excerpt {
	span := run.Span{Start: failure.at, End: failure.at}.Widen(maxExcerptDistanceNS)
	if failure.story != nil {
		span.Start = min(span.Start, failure.story.Start)
	}

	var quoted, near []logLine
	for _, f := range l.files {
		for _, line := range f.lines() {
			switch {
			case f.timedLines == 0, !span.Contains(line.at), failure.node != "" && failure.node != f.node:
			case failure.story != nil && line.priority == priorityQuoted:
				quoted = append(quoted, line)
			default:
				near = append(near, line)
			}
		}
	}

	distance := func(line logLine) int64 { return max(line.at-failure.at, failure.at-line.at) }
	slices.SortStableFunc(near, func(a, b logLine) int { return cmp.Compare(distance(a), distance(b)) })
	lines := append(quoted, near[:min(len(near), 2*contextLines)]...)
	if lines == nil {
		return excerpt{}
	}

	first := slices.MinFunc(lines, func(a, b logLine) int { return cmp.Compare(a.at, b.at) }).at
	events := slices.DeleteFunc(slices.Clone(l.events), func(e eventRow) bool { return e.t < first || e.t >= failure.at })
	marker := eventRowAt(failure.at, rankAlarm, failure.title, "")
	rows := l.mergeRows(lines, append(events, marker))

	isMarker := func(row logRow) bool { return row.Node == "" && row.At == marker.At }
	rows[slices.IndexFunc(rows, isMarker)].Class += " culprit"
	return excerpt{Title: fmt.Sprintf("Around %s, at %s", failure.title, marker.Time), Rows: rows}
}

func (l logLine) row() logRow {
	row := logRow{
		Node:  l.file.node,
		Text:  l.Text,
		Class: []string{"info", "warning", "error", "error"}[l.Severity()],
		Place: text.NameLogPlace(l.Place()),
	}
	if l.hasTime {
		row.Time = text.FormatMoment(l.at, l.IsRough())
		row.At = fmt.Sprint(seconds(l.at))
	}
	return row
}

// rateChart returns a chart of log lines per second, including lines that are not shown. It has a series for each node
// if there are few nodes, and otherwise one for all.
func (l *nodeLogs) rateChart() Chart {
	c := Chart{ID: "log-rate", Unit: "per_s", XAxis: "time", Top: 1}
	nodes := map[string]bool{}
	for _, f := range l.files {
		nodes[f.node] = true
	}
	perNode := len(nodes) <= len(seriesColours)
	for _, f := range l.files {
		name := "all nodes"
		if perNode {
			name = f.node
		}
		i := slices.IndexFunc(c.Lines, func(l Line) bool { return l.Text == name })
		if i < 0 {
			i = len(c.Lines)
			c.Lines = append(c.Lines,
				Line{Text: name, Colour: seriesColours[i], Values: make(Numbers, len(f.linesPerSlice))})
		}
		c.X = c.X[:0]
		width := l.end / int64(len(f.linesPerSlice))
		for k, n := range f.linesPerSlice {
			c.X = append(c.X, seconds(int64(k)*width+width/2))
			c.Lines[i].Values[k] += float64(n) / (float64(width) / 1e9)
		}
	}
	return c
}
