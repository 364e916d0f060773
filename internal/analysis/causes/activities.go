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

// A storeActivity is a period of the store's own work, such as a snapshot or an election, as seen in a node's log or
// stack samples.
type storeActivity struct {
	run.Span
	*workKind
	node         string
	evidenceText string // a sentence that cites the log message or the function that shows the work
	ended        bool   // whether the end of the work was seen
}

// A logEvent is a classified log line with its time and a short quote.
type logEvent struct {
	classifiedLogLine
	at    int64
	quote string
}

// maxLogEvents bounds the number of log lines that are kept for each node.
const maxLogEvents = 100_000

// readActivitiesFromLogs returns the activities in the logs of all nodes, sorted by start time.
func readActivitiesFromLogs(fsys fs.FS, ev *runEvents) (all []storeActivity) {
	// The error is ignored, because a run may have been copied without its logs.
	nodes, _ := fs.ReadDir(fsys, run.NodesDir)
	for _, node := range nodes {
		if node.Name() == selector.Cache {
			// Skip the cache: clients see its work only as a wait for a downstream service, which package diagnose
			// measures.
			continue
		}
		var logEvents []logEvent
		for _, file := range nodelog.NewLog(fsys, node.Name()).Files() {
			clock := ev.clock
			var flood nodelog.FloodFilter

			// The error is ignored, because a node may have only one of its two log files.
			_ = nodelog.Scan(fsys, file, func(e nodelog.Entry) {
				at, coarse, hasTime := clock.Time(e.Text)
				if !hasTime || len(logEvents) >= maxLogEvents || flood.IsRepetition(int64(at), e.Text) {
					return
				}

				message, details := splitMessage(e.Text)
				l, isClassified := classifyLogMessage(message, details)
				if coarse && l.boundary != workBegins && l.duration == 0 {
					at += 1e9
				}
				if isClassified {
					logEvents = append(logEvents, logEvent{l, int64(at), shortenLogMessage(message)})
				}
			})
		}
		slices.SortStableFunc(logEvents, func(a, b logEvent) int { return cmp.Compare(a.at, b.at) })
		all = append(all, pairLogEvents(node.Name(), logEvents, ev.starts[node.Name()])...)
	}
	slices.SortStableFunc(all, func(a, b storeActivity) int { return cmp.Compare(a.Start, b.Start) })
	return all
}

// logPrefixPattern matches the text before the message of a plain-text log line: process ID, timestamp, thread and
// level.
var logPrefixPattern = lazyRegexp(`^.{0,30}\d\d:\d\d:\d\d\S*( +(UTC|\[\S*\]|\[[^\]]*\]|[A-Z]{3,7}:?|org\.\S+|[-.*#]))* +`)

// shortenLogMessage returns a log message without its prefix, shortened for use as evidence.
func shortenLogMessage(message string) string {
	message = logPrefixPattern().ReplaceAllString(message[:min(len(message), maxMatchBytes)], "")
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
func pairLogEvents(node string, logEvents []logEvent, starts []int64) (out []storeActivity) {
	open := map[*workKind]logEvent{}
	lastEnd := map[*workKind]int64{}
	add := func(m logEvent, from int64) {
		source := fmt.Sprintf("%s logged %q", node, m.quote)
		out = append(out, storeActivity{run.Span{Start: from, End: m.at}, m.kind, node, source, m.boundary != workBegins})
	}
	flushUnfinished := func() {
		for _, m := range slices.SortedFunc(maps.Values(open), func(a, b logEvent) int {
			return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.kind.name, b.kind.name))
		}) {
			add(m, m.at)
		}
		clear(open)
	}
	var prevStepEnd int64 // when the previous startup step ended
	starting := false
	recovering := false
	for _, m := range logEvents {
		for ; len(starts) > 0 && starts[0] <= m.at; starts = starts[1:] {
			flushUnfinished()
			prevStepEnd = starts[0]
			starting = true
			recovering = false
		}
		begun, isOpen := open[m.kind]
		isRecovery := m.kind.rootCause == run.CulpritRecovery
		switch {
		case m.boundary == workBegins:
			if isOpen && m.at-begun.at > second && !isRecovery {
				add(begun, begun.at)
				isOpen = false
			}
			if !isOpen {
				open[m.kind] = m
			}
			continue
		case m.boundary == nodeBecomesReady && !recovering && !isOpen:
		case isOpen && m.duration > 0:
			add(m, min(begun.at, m.at-m.duration))
		case isOpen:
			add(m, begun.at)
		case m.duration > 0:
			add(m, m.at-m.duration)
		case isRecovery && starting:
			add(m, prevStepEnd)
		case !isRecovery && (lastEnd[m.kind] == 0 || m.at-lastEnd[m.kind] > second/2):
			// Only the end was logged. The condition above skips a second log line about the same end.
			add(m, m.at)
		}
		delete(open, m.kind)
		lastEnd[m.kind] = m.at
		prevStepEnd = m.at
		starting = starting && m.boundary != nodeBecomesReady
		recovering = starting && (recovering || isRecovery)
	}
	flushUnfinished()
	return out
}
