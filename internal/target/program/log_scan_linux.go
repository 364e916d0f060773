package program

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"

	"brownout/internal/escape/secret"
)

// maxScanBytes limits one read of a log, and therefore also the length of a line.
const maxScanBytes = 1 << 20

// A logScan searches stderr.log and stdout.log, and reads each line once.
type logScan struct {
	// offsets holds how many bytes of stderr.log and stdout.log have been read.
	offsets     [2]int64
	matchedLine []byte
	nearestLine string // the line most similar to the expression, for the error message
}

// newLogScan returns a scan that begins with the first line of a process.
func newLogScan(process processID) logScan {
	return logScan{offsets: [2]int64{process.stderrOffset, process.stdoutOffset}}
}

// search returns the first line that matches expr, the value of ready.log.
func (s *logScan) search(dir, expr string) ([]byte, error) {
	if s.matchedLine != nil {
		return s.matchedLine, nil
	}
	re, err := regexp.Compile(secret.MatchMaskedToo(expr))
	if err != nil {
		return nil, err
	}

	err = s.readNewLines(dir, func(line []byte, _ bool) {
		if s.matchedLine == nil && re.Match(line) {
			s.matchedLine = append(bytes.Clone(line), '\n')
		} else if s.matchedLine == nil {
			s.noteMismatch(line, expr)
		}
	})
	if err != nil || s.matchedLine != nil {
		return s.matchedLine, err
	}
	return nil, s.mismatchError("ready.log", expr)
}

// readNewLines passes each new line to visit, without its line break. An incomplete line is passed again later.
func (s *logScan) readNewLines(dir string, visit func(line []byte, isComplete bool)) error {
	for i, name := range []string{"stderr.log", "stdout.log"} {
		for hasMore := true; hasMore; {
			text, err := readSection(filepath.Join(dir, name), s.offsets[i])
			if err != nil {
				return err
			}

			for line := range bytes.Lines(text) {
				isComplete := line[len(line)-1] == '\n' || len(line) == maxScanBytes
				if isComplete {
					s.offsets[i] += int64(len(line))
				}
				visit(bytes.TrimRight(line, "\r\n"), isComplete)
			}
			hasMore = len(text) == maxScanBytes
		}
	}
	return nil
}

// readSection returns at most maxScanBytes of a file, from offset on.
func readSection(path string, offset int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.NewSectionReader(f, offset, maxScanBytes))
	return text, errors.Join(err, f.Close())
}

// noteMismatch keeps a line that does not match expr, if no earlier one is more similar to it.
func (s *logScan) noteMismatch(line []byte, expr string) {
	s.nearestLine = nearestLine(s.nearestLine+"\n"+string(line), expr)
}

// mismatchError reports that no line has matched expr, the value of the named field.
func (s *logScan) mismatchError(field, expr string) error {
	if s.nearestLine == "" {
		return fmt.Errorf("no line of the output matches %s %s", field, expr)
	}
	return fmt.Errorf("no line of the output matches %s %s (the nearest is %.200q)", field, expr, s.nearestLine)
}
