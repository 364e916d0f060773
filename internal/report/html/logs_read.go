package html

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"brownout/internal/run"
	"brownout/internal/run/nodelog"
)

// A logPriority is the importance of a log line; a lower value is more important. If the lines exceed the page's size
// budget, those with the lowest values are kept.
type logPriority int

const (
	priorityQuoted logPriority = iota // the lines that a story quotes
	priorityFailure
	priorityError        // errors, and the lines around the first fatal line
	priorityStory        // lines around a step of a story
	priorityFault        // lines around the start or end of a fault
	priorityWarningOrEnd // warnings, and the first and last lines of a file
	prioritySampled      // an evenly spaced sample of the remaining lines
)

// Limits on how much of each log file is kept.
const (
	contextLines        = 10   // lines kept on each side of a failure or fault, and at each end of a file
	maxLinesPerSeverity = 100  // lines kept of each severity from warning up
	maxClassifiedLines  = 2000 // lines whose severity is computed
	maxSampledLines     = 2048
	maxLineBytes        = 600
)

// A logLine is a line of a node's log that may be shown.
type logLine struct {
	nodelog.DatedEntry
	file *logFile
	// at is the time since the start of the run, in ns. A line without a time inherits that of the previous line, which
	// is used only for ordering.
	at       int64
	sortKey  int64 // sort key among the lines of all files; set by mergeByTime
	hasTime  bool
	priority logPriority
}

// A logFile holds the lines selected from one log file, and statistics about the whole file.
type logFile struct {
	node, name             string
	totalLines, timedLines int             // lines in the file, and those with a time
	keptLines              map[int]logLine // the selected lines, by line number
	failureLine            int             // number of the line that explains the node's failure; 0 if there is none
	firstFatalLine         int             // number of the first fatal line; 0 if there is none
	linesPerSlice          []int           // number of lines in each time slice
}

// A logAnchor is a point in time around which log lines are kept, with the priority that those lines get.
type logAnchor struct {
	at       int64
	priority logPriority
}

// A logScanner selects lines from one file in a single pass and in bounded memory.
type logScanner struct {
	*logFile
	// firstError is the error that the result reports for this node, or "".
	firstError string
	anchors    []logAnchor            // anchors that the scan has not reached yet, in time order
	quoted     map[run.LogPlace]int64 // the time that a story gives each line that it quotes
	end        int64                  // of the run

	lastTime    int64
	recentLines []logLine                // the previous contextLines lines
	contextLeft [prioritySampled + 1]int // number of upcoming lines to keep as context, by priority
	// classifiedLines is the number of lines whose severity was computed.
	classifiedLines int
	severityCounts  [nodelog.Fatal + 1]int
	// sample holds every stride-th line. stride doubles whenever the sample is full.
	sample []logLine
	stride int
}

// finish keeps the lines that only the end of the file selects.
func (s *logScanner) finish() {
	for _, a := range s.anchors { // The remaining anchors are later than the last line.
		s.keepRecent(a.priority)
	}
	s.keepRecent(priorityWarningOrEnd)
	for _, l := range s.sample {
		s.keep(l, prioritySampled)
	}
}

// date returns a line with its time, and counts it in the log rate.
func (s *logScanner) date(e nodelog.DatedEntry, isDated bool) logLine {
	isSomeTimeBeforeLoad := e.IsRough() && e.Time.End < 0
	if !isDated || isSomeTimeBeforeLoad {
		return logLine{DatedEntry: e, file: s.logFile, at: s.lastTime}
	}

	s.lastTime = e.Time.Start + e.Time.Length()/2
	if at, isQuoted := s.quoted[e.Place()]; isQuoted {
		s.lastTime = at
	}

	s.timedLines++
	if 0 <= s.lastTime && s.lastTime < s.end {
		s.linesPerSlice[s.lastTime*int64(len(s.linesPerSlice))/s.end]++
	}
	return logLine{DatedEntry: e, file: s.logFile, at: s.lastTime, hasTime: true}
}

func (s *logScanner) add(e nodelog.DatedEntry, isDated bool) {
	l := s.date(e, isDated)
	if _, isQuoted := s.quoted[e.Place()]; isQuoted {
		s.keep(l, priorityQuoted)
	}
	for ; l.hasTime && len(s.anchors) > 0 && s.anchors[0].at <= l.at; s.anchors = s.anchors[1:] {
		s.keepContext(s.anchors[0].priority)
	}
	if s.failureLine == 0 && e.Is(s.firstError) {
		s.failureLine = e.LineNumber
		s.keepContext(priorityFailure)
	}
	s.keepIfSevere(l)
	for p := range s.contextLeft {
		if s.contextLeft[p] > 0 {
			s.contextLeft[p]--
			s.keep(l, logPriority(p))
		}
	}
	if s.totalLines%s.stride == 0 {
		s.sample = append(s.sample, l.truncated())
	}
	if len(s.sample) == maxSampledLines {
		for i := range maxSampledLines / 2 {
			s.sample[i] = s.sample[2*i]
		}
		s.sample = s.sample[:maxSampledLines/2]
		s.stride = 2 * s.stride
	}
	s.totalLines++
	s.recentLines = append(s.recentLines[max(len(s.recentLines)-contextLines+1, 0):], l)
}

// A line's severity is costly to compute, so it is computed only for a limited number of lines that contain one of
// these words. The limit is higher for lines with one of fatalWords, so that a flood of warnings cannot hide a crash.
var (
	fatalWords   = []string{"fatal", "panic", "[ftl", "no space", "corrupt", "out of memory", "outofmemory"}
	warningWords = []string{"err", "warn", "[wrn", " # ", "fail", "exception", "cannot", "crit", "traceback"}
)

// keepIfSevere keeps the line if it is a warning or worse.
func (s *logScanner) keepIfSevere(l logLine) {
	text := strings.ToLower(l.Text[:min(len(l.Text), 200)])
	has := func(word string) bool { return strings.Contains(text, word) }
	if !(s.classifiedLines < 2*maxClassifiedLines && slices.ContainsFunc(fatalWords, has)) &&
		!(s.classifiedLines < maxClassifiedLines && slices.ContainsFunc(warningWords, has)) {
		return
	}
	s.classifiedLines++
	severity := l.Severity()
	s.severityCounts[severity]++
	switch {
	case severity == nodelog.Fatal && s.firstFatalLine == 0:
		s.firstFatalLine = l.LineNumber
		s.keepContext(priorityError)
	case s.severityCounts[severity] > maxLinesPerSeverity:
	case severity >= nodelog.Error:
		s.keep(l, priorityError)
	case severity == nodelog.Warning:
		s.keep(l, priorityWarningOrEnd)
	}
}

// keepContext keeps the current line and contextLines lines on each side of it, with priority p.
func (s *logScanner) keepContext(p logPriority) {
	s.keepRecent(p)
	s.contextLeft[p] = contextLines + 1
}

func (s *logScanner) keepRecent(p logPriority) {
	for _, l := range s.recentLines {
		s.keep(l, p)
	}
}

func (s *logScanner) keep(l logLine, p logPriority) {
	if old, ok := s.keptLines[l.LineNumber]; !ok || p < old.priority {
		l.priority = p
		s.keptLines[l.LineNumber] = l.truncated()
	}
}

func (l logLine) truncated() logLine {
	l.Text = truncateText(l.Text, maxLineBytes)
	return l
}

// lines returns the kept lines in file order.
func (f *logFile) lines() []logLine {
	byNumber := func(a, b logLine) int { return cmp.Compare(a.LineNumber, b.LineNumber) }
	return slices.SortedFunc(maps.Values(f.keptLines), byNumber)
}
