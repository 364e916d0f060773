package nodelog

import (
	"bufio"
	"errors"
	"io"
	"io/fs"
	"path"
	"strings"
)

// maxScannedBytes is the length to which [Scan] truncates a line.
const maxScannedBytes = 32 << 10

// An Entry is one line of a log file.
type Entry struct {
	LineNumber int    // line number, from 1
	Text       string // untrusted text, without the line break
	Offset     int64  // of the line's first byte in its file
}

// Files returns the paths of the node's log files, which need not exist.
func (l Log) Files() []string {
	return []string{path.Join(l.Dir, logFileNames[0]), path.Join(l.Dir, logFileNames[1])}
}

// Scan calls visit for every non-blank line of a file, in constant memory. Very long lines are truncated.
func Scan(fsys fs.FS, name string, visit func(Entry)) error {
	f, err := fsys.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	in := bufio.NewReaderSize(f, maxScannedBytes)
	var offset int64
	for number := 1; ; number++ {
		b, err := in.ReadSlice('\n')
		if text := strings.TrimRight(string(b), " \t\r\n"); text != "" {
			visit(Entry{number, text, offset})
		}
		offset += int64(len(b))
		for errors.Is(err, bufio.ErrBufferFull) {
			b, err = in.ReadSlice('\n')
			offset += int64(len(b))
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// A Severity classifies a log line for display.
type Severity int

// Severities, in rising order.
const (
	Info Severity = iota
	Warning
	Error
	Fatal // a crash, a broken disk, damaged data or an exhausted resource
)

// Severity classifies the line by its log level and its wording. It is slow, so do not call it for every line of a
// large log.
func (e Entry) Severity() Severity {
	return [...]Severity{
		rankHarmless: Info, rankRoutineError: Warning, rankPlainWarning: Warning, rankWarning: Warning,
		rankError: Error, rankRootCause: Fatal, rankFatal: Fatal,
	}[rankLine(plainLine(e.Text))]
}

// Is reports whether the entry is the log line that a run's result quotes as a failed node's first error.
func (e Entry) Is(firstError string) bool {
	// If the line is JSON, firstError holds its decoded text, so only the first word is certain to appear in the raw
	// line.
	word := firstError[:strings.IndexAny(firstError+" ", " :\"\\<>&")]
	text := plainLine(e.Text)
	if firstError == "" || !strings.Contains(text, word) {
		return false
	}
	display := logLine{text: text}.displayText()
	rest, hasPrefix := strings.CutPrefix(firstError, strings.TrimSuffix(display, ":")+": ")
	return display == firstError || (hasPrefix && exceptionPattern().MatchString(rest))
}
