package html

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"brownout/internal/run/nodelog"
)

// A priority is the importance of a log line. If the lines exceed the page's size budget, those with the lowest value
// are kept.
type priority int

const (
	atFailure priority = iota
	severe             // errors, and the lines around the first fatal line
	atFault            // lines around the start or end of a fault
	atEdge             // warnings, and the first and last lines of a file
	sampled            // an evenly spaced sample of the remaining lines
)

// Bounds on what is kept of each log file.
const (
	contextLines = 10   // lines kept on each side of a failure or fault, and at each end of a file
	maxSevere    = 100  // lines kept of each severity from warning up
	maxRanked    = 2000 // lines whose severity is computed
	maxSampled   = 2048
	maxLineBytes = 600
)

// A logLine is a line of a node's log that may be shown.
type logLine struct {
	nodelog.Entry
	file *logFile
	// ns since the start of the run; a line without a timestamp inherits the previous line's, for ordering only
	at       int64
	order    int64 // sort key among the lines of all files; set by mergeByTime
	timed    bool
	coarse   bool // whether the timestamp has a resolution of whole seconds
	priority priority
}

// A logFile holds the lines selected from one log file, and statistics about the whole file.
type logFile struct {
	node, name   string
	total, timed int             // lines in the file, and those with a usable timestamp
	kept         map[int]logLine // by line number
	culprit      int             // number of the line that explains the node's failure; 0 if there is none
	fatal        int             // number of the first fatal line; 0 if there is none
	perSlice     []int           // number of timestamped lines in each time slice
}

// An anchor is a point in the run around which log lines are kept, with the priority that they get.
type anchor struct {
	at       int64
	priority priority
}

// A logScanner selects lines from one file in a single pass and in bounded memory.
type logScanner struct {
	*logFile
	clock      nodelog.Clock
	firstError string
	anchors    []anchor // anchors that the scan has not reached yet, in time order
	width      int64    // width of a time slice, in ns

	last    int64
	recent  []logLine        // the previous contextLines lines
	follow  [sampled + 1]int // number of upcoming lines to keep as context, by priority
	ranked  int
	counted [nodelog.Fatal + 1]int
	sample  []logLine
	stride  int
}

func (s *logScanner) scan(fsys fs.FS) error {
	s.kept = map[int]logLine{}
	s.stride = 1
	s.last = int64(s.clock.From)
	s.follow[atEdge] = contextLines
	err := nodelog.Scan(fsys, s.name, s.add)
	for _, a := range s.anchors { // the remaining anchors are later than the last line
		s.keepRecent(a.priority)
	}
	s.keepRecent(atEdge)
	for _, l := range s.sample {
		s.keep(l, sampled)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (s *logScanner) add(e nodelog.Entry) {
	l := logLine{Entry: e, file: s.logFile}
	var at time.Duration
	at, l.coarse, l.timed = s.clock.Time(e.Text)
	if l.timed {
		s.last = int64(at)
		s.timed++
		if i := s.last / s.width; at >= 0 && i < int64(len(s.perSlice)) {
			s.perSlice[i]++
		}
	}
	l.at = s.last
	for ; l.timed && len(s.anchors) > 0 && s.anchors[0].at <= l.at; s.anchors = s.anchors[1:] {
		s.around(s.anchors[0].priority)
	}
	if s.culprit == 0 && e.Is(s.firstError) {
		s.culprit = e.Number
		s.around(atFailure)
	}
	s.classify(l)
	for p := range s.follow {
		if s.follow[p] > 0 {
			s.follow[p]--
			s.keep(l, priority(p))
		}
	}
	if s.total%s.stride == 0 {
		s.sample = append(s.sample, l.shortened())
	}
	if len(s.sample) == maxSampled {
		for i := range maxSampled / 2 {
			s.sample[i] = s.sample[2*i]
		}
		s.sample = s.sample[:maxSampled/2]
		s.stride = 2 * s.stride
	}
	s.total++
	s.recent = append(s.recent[max(len(s.recent)-contextLines+1, 0):], l)
}

// A line's severity is costly to compute, so it is computed only if the line contains one of these words. Lines with
// one of fatalWords have an additional allowance, so that a flood of warnings cannot hide a crash.
var (
	fatalWords   = []string{"fatal", "panic", "[ftl", "no space", "corrupt", "out of memory", "outofmemory"}
	warningWords = []string{"err", "warn", "[wrn", " # ", "fail", "exception", "cannot", "crit", "traceback"}
)

// classify keeps the line if it is a warning or worse.
func (s *logScanner) classify(l logLine) {
	text := strings.ToLower(l.Text[:min(len(l.Text), 200)])
	has := func(word string) bool { return strings.Contains(text, word) }
	if !(s.ranked < 2*maxRanked && slices.ContainsFunc(fatalWords, has)) &&
		!(s.ranked < maxRanked && slices.ContainsFunc(warningWords, has)) {
		return
	}
	s.ranked++
	severity := l.Severity()
	s.counted[severity]++
	switch {
	case severity == nodelog.Fatal && s.fatal == 0:
		s.fatal = l.Number
		s.around(severe)
	case s.counted[severity] > maxSevere:
	case severity >= nodelog.Error:
		s.keep(l, severe)
	case severity == nodelog.Warning:
		s.keep(l, atEdge)
	}
}

// keepContext keeps the current line and contextLines lines on each side of it, with priority p.
func (s *logScanner) around(p priority) {
	s.keepRecent(p)
	s.follow[p] = contextLines + 1
}

func (s *logScanner) keepRecent(p priority) {
	for _, l := range s.recent {
		s.keep(l, p)
	}
}

func (s *logScanner) keep(l logLine, p priority) {
	if old, ok := s.kept[l.Number]; !ok || p < old.priority {
		l.priority = p
		s.kept[l.Number] = l.shortened()
	}
}

func (l logLine) shortened() logLine {
	l.Text = clip(l.Text, maxLineBytes)
	return l
}

// lines returns the kept lines in file order.
func (f *logFile) lines() []logLine {
	byNumber := func(a, b logLine) int { return cmp.Compare(a.Number, b.Number) }
	return slices.SortedFunc(maps.Values(f.kept), byNumber)
}
