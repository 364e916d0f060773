// Package nodelog finds the line of a node's log that explains why the node failed.
package nodelog

import (
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"brownout/internal/run"
)

// logFileNames are the names of the log files in a node's directory.
var logFileNames = [2]string{"stderr.log", "stdout.log"}

// Limits on how much of a log is read and reported.
const (
	maxReadBytes = 4 << 20 // maximum bytes read from each file between two log positions
	maxLineBytes = 300     // length of each reported line
	maxTailLines = 20
	maxTailBytes = 16 << 10
)

// A Position is a position in a node's logs, given as the size of each log file at some moment.
type Position = [len(logFileNames)]int64

// A Log gives access to the stderr and stdout log files of one node.
type Log struct {
	FS  fs.FS
	Dir string // the node's directory in FS
}

// NewLog returns the log of a node in a run's directory.
func NewLog(runDir fs.FS, node string) Log { return Log{runDir, path.Join(run.NodesDir, node)} }

// End returns the current end of the log.
func (l Log) End() (m Position) {
	for i, name := range logFileNames {
		if st, err := fs.Stat(l.FS, path.Join(l.Dir, name)); err == nil {
			m[i] = st.Size()
		}
	}
	return m
}

// Failed describes a node whose process is running but does not work. marks are the log positions at the start of each
// fault, in order; if there are none, the whole log is searched.
//
// The result quotes one of the most severe error lines. If several lines are equally severe, Failed prefers the lines
// logged during the latest fault, and among those the first.
func (l Log) Failed(node, state string, marks []Position) run.FailedNode {
	if len(marks) == 0 {
		marks = []Position{{}}
	}
	var best logLine
	end := l.End()
	for _, from := range slices.Backward(marks) {
		if found := findMostSevere(l.readLines(from, end), rankRootCause); found.rank > best.rank {
			best = found
		}
		end = from
	}
	if best.rank <= rankRoutineError {
		best = logLine{}
	}
	return l.describe(node, state, best)
}

// DescribeExitedNode describes a node whose process exited. reason is the log line that [Log.ExitReason] returned.
func (l Log) DescribeExitedNode(node, state, reason string) run.FailedNode {
	found := logLine{text: reason}
	end := l.End()
	lines := l.readLines(Position{max(end[0]-maxReadBytes, 0), max(end[1]-maxReadBytes, 0)}, end)
	if i := slices.IndexFunc(lines, func(l logLine) bool { return reason != "" && l.displayText() == reason }); i >= 0 {
		found = lines[i]
	}
	return l.describe(node, state, found)
}

// ExitReason returns the log line that explains the exit of a process, or "". started is the log position at which the
// process started. exitedWithError is true if the process exited with an error code and was not killed.
func (l Log) ExitReason(started Position, exitedWithError bool) string {
	const maxRecentLines = 100 // an error further from the end of the log probably did not cause the exit
	lines := l.readLinesSince(started)
	if found := findMostSevere(lines, rankFatal); found.rank == rankFatal {
		return found.displayText()
	}
	if !exitedWithError {
		return ""
	}
	if endsWithRace(lines) {
		return raceHeader
	}

	// The last error comes first, since a node may have survived the earlier ones.
	var recent, indented []logLine
	for _, name := range logFileNames {
		ofFile := slices.DeleteFunc(slices.Clone(lines), func(l logLine) bool { return l.file != name })
		slices.Reverse(ofFile)
		if len(ofFile) > 0 && isStackFrame(ofFile[0].text) {
			indented = append(indented, logLine{file: name, text: strings.TrimSpace(ofFile[0].text)})
		}

		ofFile = slices.DeleteFunc(ofFile, func(l logLine) bool { return isStackFrame(l.text) })
		recent = append(recent, ofFile[:min(len(ofFile), maxRecentLines)]...)
	}
	for _, candidates := range [][]logLine{recent, indented} {
		if found := findMostSevere(candidates, rankFatal); found.rank > rankHarmless && found.rank != rankPlainWarning {
			return found.displayText()
		}
	}

	if len(recent) == 0 || recent[0].file != logFileNames[0] || len(lines) > maxRecentLines {
		return ""
	}
	return recent[0].displayText()
}

// ShowsGoCrash reports whether Go's runtime has logged a panic, a fatal error or a signal since a position.
func (l Log) ShowsGoCrash(started Position) bool {
	isCrash := func(line logLine) bool { return goCrashPattern().MatchString(line.text) }
	return slices.ContainsFunc(l.readLinesSince(started), isCrash)
}

// ShowsTracerDamage reports whether Go's runtime has logged a crash since a position that a debugger's bug would cause.
func (l Log) ShowsTracerDamage(started Position) bool {
	isDamage := func(line logLine) bool { return tracerDamagePattern().MatchString(line.text) }
	return slices.ContainsFunc(l.readLinesSince(started), isDamage)
}

// MentionsEINTR reports whether a program's output names an interrupted system call.
func MentionsEINTR(output string) bool { return eintrPattern().MatchString(output) }

// readLinesSince returns the lines after a position, or the last of them if there are too many.
func (l Log) readLinesSince(from Position) []logLine {
	end := l.End()
	return l.readLines(Position{max(end[0]-maxReadBytes, from[0]), max(end[1]-maxReadBytes, from[1])}, end)
}

// describe returns a [run.FailedNode] whose first error is the log line found. It also holds the tail of the file that
// contains that line or, if that file is unknown, of the first file that has any lines.
func (l Log) describe(node, state string, found logLine) run.FailedNode {
	out := run.FailedNode{Node: node, State: state, FirstError: found.displayText()}
	end := l.End()
	tail := l.readLines(Position{max(end[0]-maxTailBytes, 0), max(end[1]-maxTailBytes, 0)}, end)
	if len(tail) == 0 {
		return out
	}
	file := found.file
	if file == "" {
		file = tail[0].file
	}
	out.Log = path.Join(l.Dir, file)
	tail = slices.DeleteFunc(tail, func(l logLine) bool { return l.file != file })
	for _, l := range tail[max(len(tail)-maxTailLines, 0):] {
		out.LogTail = append(out.LogTail, truncateLine(l.text))
	}
	return out
}

// readLines returns the non-blank lines between two log positions, file by file.
func (l Log) readLines(from, to Position) (out []logLine) {
	for i, name := range logFileNames {
		f, err := l.FS.Open(path.Join(l.Dir, name))
		if err != nil {
			continue // the node never wrote to this file, or the run was copied without its logs
		}
		var b []byte
		if at, ok := f.(io.ReaderAt); ok {
			b, _ = io.ReadAll(io.NewSectionReader(at, from[i], min(max(to[i]-from[i], 0), maxReadBytes)))
		}
		f.Close()
		head := -1 // index in out of the last line that is not a stack frame
		for text := range strings.Lines(string(b)) {
			text = plainLine(text)
			if text == "" {
				continue
			}
			if head >= 0 && exceptionPattern().MatchString(strings.TrimSpace(text)) {
				out[head].exception = strings.TrimSpace(text)
			}
			if !isStackFrame(text) {
				head = len(out)
			}
			out = append(out, logLine{file: name, text: text})
		}
	}
	return out
}

// findMostSevere returns the first line that has the highest rank. Ranks above maxRank count as maxRank.
func findMostSevere(lines []logLine, maxRank rank) (best logLine) {
	for _, l := range lines {
		l.rank = min(rankLine(l.textWithException()), maxRank)
		if l.rank > best.rank {
			best = l
		}
		if best.rank == maxRank {
			break
		}
	}
	return best
}

// colorPattern matches the terminal codes for colors and styles, which some programs also write to a file.
var colorPattern = lazyRegexp(`\x1b\[[\d;]*m`)

// plainLine returns a line of a log without color codes, and without the white space at its end.
func plainLine(line string) string {
	if strings.Contains(line, "\x1b") {
		line = colorPattern().ReplaceAllString(line, "")
	}
	return strings.TrimRight(line, " \t\r\n")
}

// truncateLine cuts s to maxLineBytes and removes invalid UTF-8.
func truncateLine(s string) string { return strings.ToValidUTF8(s[:min(len(s), maxLineBytes)], "") }
