package zookeeper

import (
	"bytes"
	"regexp"
	"strconv"
	"strings"

	"brownout/internal/stats"
)

// A gcLog accumulates statistics from the log that a JVM writes with -Xlog:gc*,safepoint. The log can be fed to it
// incrementally.
type gcLog struct {
	partialLine []byte // the last line, while it is incomplete

	gcPauses, otherPauses           pauseStats             // stop-the-world pauses for GC, and for any other reason
	pausesByKind                    map[string]*pauseTotal // the totals of GC pauses, keyed by the result of pauseKind
	allocationStalls                pauseTotal             // waits of individual threads for free memory
	collections                     int64
	heapBytesBefore, heapBytesAfter int64 // heap bytes in use before and after the latest collection
	allocatedBytes                  int64 // the total bytes allocated between collections
}

// A pauseTotal holds the number of pauses and their total duration in nanoseconds.
type pauseTotal struct{ count, ns int64 }

func (t *pauseTotal) add(ns int64) {
	t.count++
	t.ns += ns
}

// A pauseStats is a pauseTotal with a histogram of the pauses' lengths.
type pauseStats struct {
	pauseTotal
	durations stats.Hist
}

// maxLogLineBytes limits how much of an incomplete line is buffered. Real lines are far shorter.
const maxLogLineBytes = 64 << 10

// Write parses the next part of the log. b need not end at a line boundary.
func (l *gcLog) Write(b []byte) (int, error) {
	n := len(b)
	for {
		line, more, whole := bytes.Cut(b, []byte("\n"))
		if !whole {
			// A longer line cannot be from a GC log, so drop the excess.
			if len(l.partialLine)+len(b) <= maxLogLineBytes {
				l.partialLine = append(l.partialLine, b...)
			}
			return n, nil
		}
		if len(l.partialLine) > 0 {
			line = append(l.partialLine, line...)
		}
		l.parseLine(string(line))
		l.partialLine = l.partialLine[:0]
		b = more
	}
}

// Patterns of log lines, without their leading decorations in brackets.
var (
	safepointLinePattern = regexp.MustCompile(`^Safepoint "(\w+)", .*Total: +(\d+) ns`)
	pauseLinePattern     = regexp.MustCompile(`^GC\(\d+\) Pause (.*?)(?: \d+[KMG]->\d+[KMG]\(\d+[KMG]\))? (\d+\.\d+)ms$`)
	heapLinePattern      = regexp.MustCompile(`^GC\(\d+\) (Pause Young|Pause Full|Garbage Collection|Major Collection|Minor Collection) .*?(\d+)([KMG])(?:\(\d+%\))?->(\d+)([KMG])\(`)
	stallLinePattern     = regexp.MustCompile(`^(?:GC\(\d+\) )?Allocation Stall \(.*\) (\d+\.\d+)ms$`)
	// gcOperationPattern matches the names of the JVM's safepoint operations that belong to the garbage collector.
	gcOperationPattern = regexp.MustCompile(`^(G1|[XZ][A-Z]|Shenandoah)|Collect|GC`)
)

// parseLine adds one line of the log to the statistics.
func (l *gcLog) parseLine(line string) {
	head, text, ok := cutDecorations(line)
	if !ok {
		return
	}
	if m := safepointLinePattern.FindStringSubmatch(text); m != nil {
		ns, err := strconv.ParseInt(m[2], 10, 64)
		if err != nil {
			return
		}
		to := &l.otherPauses
		if gcOperationPattern.MatchString(m[1]) {
			to = &l.gcPauses
		}
		to.add(ns)
		to.durations.Record(ns)
		return
	}
	if strings.Contains(head, "start") || (!strings.Contains(text, "Pause ") && !strings.Contains(text, "Collection") &&
		!strings.Contains(text, "Stall")) {
		return
	}
	if m := stallLinePattern.FindStringSubmatch(text); m != nil {
		l.allocationStalls.add(millisToNanos(m[1]))
		return
	}
	if m := pauseLinePattern.FindStringSubmatch(text); m != nil {
		kind := pauseKind(m[1])
		if l.pausesByKind == nil {
			l.pausesByKind = map[string]*pauseTotal{}
		}
		if l.pausesByKind[kind] == nil {
			l.pausesByKind[kind] = &pauseTotal{}
		}
		l.pausesByKind[kind].add(millisToNanos(m[2]))
	}
	if m := heapLinePattern.FindStringSubmatch(text); m != nil {
		before := parseHeapSize(m[2], m[3])
		after := parseHeapSize(m[4], m[5])
		l.allocatedBytes += max(0, before-l.heapBytesAfter)
		l.heapBytesBefore = before
		l.heapBytesAfter = after
		l.collections++
	}
}

// cutDecorations splits a line such as "[1.234s][gc,phases ] text" into its bracketed prefix and its text.
func cutDecorations(line string) (head, text string, ok bool) {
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

// Kinds of GC pauses, as they appear in metric names.
const (
	pauseYoung = "gc_young"
	pauseFull  = "gc_full"
	pauseMark  = "gc_mark"
)

// pauseKind returns the kind of a GC pause, given the log's description of it.
func pauseKind(words string) string {
	switch {
	case strings.HasPrefix(words, "Young"):
		return pauseYoung
	case strings.HasPrefix(words, "Full"):
		return pauseFull
	}
	return pauseMark // all other pauses: Remark, Cleanup, Mark Start, Mark End and Relocate Start
}

// millisToNanos parses a decimal number of milliseconds and returns nanoseconds. It returns 0 for an invalid or
// implausibly large number.
func millisToNanos(text string) int64 {
	ms, err := strconv.ParseFloat(text, 64)
	if err != nil || ms > 1e9 {
		return 0
	}
	return int64(ms * 1e6)
}

// parseHeapSize converts a size such as 44M, given as number and unit, to bytes.
func parseHeapSize(number, unit string) int64 {
	n, err := strconv.ParseInt(number, 10, 64)
	if err != nil || n > 1<<30 {
		return 0
	}
	return n << map[string]int{"K": 10, "M": 20, "G": 30}[unit]
}
