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

// An activity is a piece of the store's own work, as a node's log or its stacks show it.
type activity struct {
	Span
	*topic
	node    string
	source  string // the log message or the function that shows it, as a sentence
	instant bool   // the log has only its start or only its end
	ended   bool   // the log has its end
}

// A mark is a classified log line.
type mark struct {
	logLine
	at    int64
	quote string
}

// maxMarks bounds the log lines that are kept for each node.
const maxMarks = 100_000

// readActivities returns the activities of all nodes, by their start.
func readActivities(fsys fs.FS, ev *events) (all []activity) {
	nodes, _ := fs.ReadDir(fsys, run.NodesDir) // a run may have been copied without its logs
	for _, node := range nodes {
		if node.Name() == selector.Cache {
			continue // its work reaches the clients only as a wait for it, which the account measures
		}
		var marks []mark
		for _, file := range nodelog.Of(fsys, node.Name()).Files() {
			clock := ev.clock
			_ = nodelog.Scan(fsys, file, func(e nodelog.Entry) { // a node need not write both files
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

// prefix matches what precedes the message of a plain line: process id, timestamp, thread and level.
var prefix = pattern(`^.{0,30}\d\d:\d\d:\d\d\S*( +(UTC|\[\S*\]|\[[^\]]*\]|[A-Z]{3,7}:?|org\.\S+|[-.*#]))* +`)

func quoteOf(message string) string {
	message = prefix().ReplaceAllString(message[:min(len(message), maxText)], "")
	if len(message) > 120 {
		message = message[:120] + "…"
	}
	return strings.Clone(strings.ToValidUTF8(message, ""))
}

// pair joins the marks of one node into activities. starts are the times at which its process started.
//
// A starting store logs the steps of its recovery when they end, so such a line closes the time since the previous
// step. An election in between is no recovery.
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
	var step int64 // when the previous step of the start ended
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
			add(m, m.at, true) // unless it is a second line about one end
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
