package zookeeper

import (
	"bytes"
	"regexp"
	"strconv"
	"strings"

	"brownout/internal/stats"
)

// A gcLog adds up what a Java virtual machine writes of its collector with
// -Xlog:gc*,safepoint, while it is being written.
type gcLog struct {
	rest []byte // a line that is not complete yet

	collector, others stops            // of the whole program, for the collector and for anything else
	kinds             map[string]*stop // pauses by what the collector did, see pauseKind
	stalls            stop             // threads that had to wait for memory, one by one
	collections       int64
	before, after     int64 // bytes in use at the last one
	allocated         int64 // between collections, in all
}

// A stop is how often something stood still, and for how long in all.
type stop struct{ count, ns int64 }

func (s *stop) add(ns int64) {
	s.count++
	s.ns += ns
}

// stops are those of which the longest matter, too.
type stops struct {
	stop
	lengths stats.Hist
}

// longestLine is more than any line of such a log.
const longestLine = 64 << 10

// Write takes what was added to the log.
func (l *gcLog) Write(b []byte) (int, error) {
	n := len(b)
	for {
		line, more, whole := bytes.Cut(b, []byte("\n"))
		if !whole {
			if len(l.rest)+len(b) <= longestLine { // else it is no log
				l.rest = append(l.rest, b...)
			}
			return n, nil
		}
		if len(l.rest) > 0 {
			line = append(l.rest, line...)
		}
		l.line(string(line))
		l.rest = l.rest[:0]
		b = more
	}
}

// Forms of lines, without what stands in brackets before them.
var (
	safepointLine = regexp.MustCompile(`^Safepoint "(\w+)", .*Total: +(\d+) ns`)
	pauseLine     = regexp.MustCompile(`^GC\(\d+\) Pause (.*?)(?: \d+[KMG]->\d+[KMG]\(\d+[KMG]\))? (\d+\.\d+)ms$`)
	heapLine      = regexp.MustCompile(`^GC\(\d+\) (Pause Young|Pause Full|Garbage Collection|Major Collection|Minor Collection) .*?(\d+)([KMG])(?:\(\d+%\))?->(\d+)([KMG])\(`)
	stallLine     = regexp.MustCompile(`^(?:GC\(\d+\) )?Allocation Stall \(.*\) (\d+\.\d+)ms$`)
	collectorStop = regexp.MustCompile(`^(G1|[XZ][A-Z]|Shenandoah)|Collect|GC`) // operations of the machine
)

// line takes one line.
func (l *gcLog) line(line string) {
	head, text, ok := cutHead(line)
	if !ok {
		return
	}
	if m := safepointLine.FindStringSubmatch(text); m != nil {
		ns, err := strconv.ParseInt(m[2], 10, 64)
		if err != nil {
			return
		}
		to := &l.others
		if collectorStop.MatchString(m[1]) {
			to = &l.collector
		}
		to.add(ns)
		to.lengths.Record(ns)
		return
	}
	if strings.Contains(head, "start") || !strings.Contains(text, "Pause ") && !strings.Contains(text, "Collection") && !strings.Contains(text, "Stall") {
		return
	}
	if m := stallLine.FindStringSubmatch(text); m != nil {
		l.stalls.add(milliseconds(m[1]))
		return
	}
	if m := pauseLine.FindStringSubmatch(text); m != nil {
		kind := pauseKind(m[1])
		if l.kinds == nil {
			l.kinds = map[string]*stop{}
		}
		if l.kinds[kind] == nil {
			l.kinds[kind] = &stop{}
		}
		l.kinds[kind].add(milliseconds(m[2]))
	}
	if m := heapLine.FindStringSubmatch(text); m != nil {
		before := memory(m[2], m[3])
		after := memory(m[4], m[5])
		l.allocated += max(0, before-l.after)
		l.before = before
		l.after = after
		l.collections++
	}
}

// cutHead parts a line from its decorations: [1.234s][gc,phases ] text.
func cutHead(line string) (head, text string, ok bool) {
	rest := line
	for strings.HasPrefix(rest, "[") {
		_, after, closed := strings.Cut(rest, "]")
		if !closed {
			return "", "", false
		}
		rest = after
	}
	return line[:len(line)-len(rest)], strings.TrimSpace(rest), len(rest) < len(line)
}

// Kinds of pauses, as parts of names of metrics.
const (
	pauseYoung = "gc_young"
	pauseFull  = "gc_full"
	pauseMark  = "gc_mark"
)

// pauseKind says what the collector did in a pause, by the log's words for it.
func pauseKind(words string) string {
	switch {
	case strings.HasPrefix(words, "Young"):
		return pauseYoung
	case strings.HasPrefix(words, "Full"):
		return pauseFull
	}
	return pauseMark // Remark, Cleanup, Mark Start, Mark End, Relocate Start
}

func milliseconds(text string) int64 {
	ms, err := strconv.ParseFloat(text, 64)
	if err != nil || ms > 1e9 {
		return 0
	}
	return int64(ms * 1e6)
}

// memory is 44M in bytes.
func memory(number, unit string) int64 {
	n, err := strconv.ParseInt(number, 10, 64)
	if err != nil || n > 1<<30 {
		return 0
	}
	return n << map[string]int{"K": 10, "M": 20, "G": 30}[unit]
}
