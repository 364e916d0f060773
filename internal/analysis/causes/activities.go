package causes

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"brownout/internal/run"
	"brownout/internal/run/nodelog"
	"brownout/internal/selector"
)

// An activity is a period of the store's own work, such as a snapshot or an election, as seen in a node's log or stack
// samples.
type activity struct {
	Span
	*topic
	node    string
	source  string // a sentence that cites the log message or the function that shows the work
	instant bool   // whether the log has only the start or only the end of the work
	ended   bool   // whether the end of the work was seen
}

// A logEvent is a classified log line with its time and a short quote.
type mark struct {
	logLine
	at    int64
	quote string
}

// maxLogEvents bounds the number of log lines that are kept for each node.
const maxMarks = 100_000

// readActivities returns the activities in the logs of all nodes, sorted by start time.
func readActivities(fsys fs.FS, ev *events) (all []activity) {
	nodes, _ := fs.ReadDir(fsys, run.NodesDir) // a run may have been copied without its logs
	for _, node := range nodes {
		if node.Name() == selector.Cache {
			continue // clients see the cache's work only as downstream wait, which package diagnose measures
		}
		var marks []mark
		for _, file := range nodelog.Of(fsys, node.Name()).Files() {
			clock := ev.clock
			_ = nodelog.Scan(fsys, file, func(e nodelog.Entry) { // a node may have only one of its two log files
				message, details := messageOf(e.Text)
				l, ok := classify(message, details)
				if !ok || len(marks) >= maxMarks {
					return
				}
				at, coarse, ok := clock.Time(e.Text)
				if coarse && l.edge != begins && l.took == 0 {
					at += 1e9
				}
				if ok {
					marks = append(marks, mark{l, int64(at), quoteOf(message)})
				}
			})
		}
		slices.SortStableFunc(marks, func(a, b mark) int { return cmp.Compare(a.at, b.at) })
		all = append(all, pair(node.Name(), marks, ev.starts[node.Name()])...)
	}
	slices.SortStableFunc(all, func(a, b activity) int { return cmp.Compare(a.From, b.From) })
	return all
}

// logPrefix matches the text before the message of a plain-text log line: process ID, timestamp, thread and level.
var prefix = pattern(`^.{0,30}\d\d:\d\d:\d\d\S*( +(UTC|\[\S*\]|\[[^\]]*\]|[A-Z]{3,7}:?|org\.\S+|[-.*#]))* +`)

// quoteOf returns a log message without its prefix, shortened for use as evidence.
func quoteOf(message string) string {
	message = prefix().ReplaceAllString(message[:min(len(message), maxText)], "")
	if len(message) > 120 {
		message = message[:120] + "…"
	}
	return strings.Clone(strings.ToValidUTF8(message, ""))
}

// pairLogEvents joins the begin and end events of one node into activities. starts holds the times at which the node's
// process started.
//
// A starting store logs each step of its recovery when the step ends, so such a line covers the time since the previous
// step. An election between two steps does not count as recovery.
func pair(node string, marks []mark, starts []int64) (out []activity) {
	open := map[*topic]mark{}
	lastEnd := map[*topic]int64{}
	add := func(m mark, from int64, instant bool) {
		source := fmt.Sprintf("%s logged %q", node, m.quote)
		out = append(out, activity{Span{from, m.at}, m.topic, node, source, instant, m.edge != begins})
	}
	abandon := func() {
		for _, m := range slices.SortedFunc(maps.Values(open), func(a, b mark) int {
			return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.topic.name, b.topic.name))
		}) {
			add(m, m.at, true)
		}
		clear(open)
	}
	var step int64 // when the previous startup step ended
	starting := false
	recovering := false
	for _, m := range marks {
		for ; len(starts) > 0 && starts[0] <= m.at; starts = starts[1:] {
			abandon()
			step = starts[0]
			starting = true
			recovering = false
		}
		begun, isOpen := open[m.topic]
		isRecovery := m.topic.culprit == run.CulpritRecovery
		switch {
		case m.edge == begins:
			if isOpen && m.at-begun.at > second && !isRecovery {
				add(begun, begun.at, true)
				isOpen = false
			}
			if !isOpen {
				open[m.topic] = m
			}
			continue
		case m.edge == ready && !recovering && !isOpen:
		case isOpen && m.took > 0:
			add(m, min(begun.at, m.at-m.took), false)
		case isOpen:
			add(m, begun.at, false)
		case m.took > 0:
			add(m, m.at-m.took, false)
		case isRecovery && starting:
			add(m, step, false)
		case !isRecovery && (lastEnd[m.topic] == 0 || m.at-lastEnd[m.topic] > second/2):
			add(m, m.at, true) // the case above skips a second log line about the same end
		}
		delete(open, m.topic)
		lastEnd[m.topic] = m.at
		step = m.at
		starting = starting && m.edge != ready
		recovering = starting && (recovering || isRecovery)
	}
	abandon()
	return out
}
