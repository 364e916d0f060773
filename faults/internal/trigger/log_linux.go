package trigger

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/escape/secret"
	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/quantity"
)

const (
	logPollInterval = 2 * time.Millisecond
	maxLineBytes    = 64 << 10 // a longer line is split, and its rest counts as a new line
	maxExcerptBytes = 200
	// how many bytes at the end of each log file are searched for lines that resemble the awaited text
	logTailBytes = 4 << 20
)

// A logTrigger follows a node's stdout and stderr. Unlike the other triggers, it does not block the node when it fires.
type logTrigger struct {
	spec       *plan.Trigger
	pattern    *regexp.Regexp
	logs       []*logFile
	stop       context.CancelFunc
	done       chan struct{}
	matchCount int
}

// A logFile is a log file that is read as it grows.
type logFile struct {
	path        string
	armedOffset int64 // the file's size when the trigger was armed
	file        *os.File
	reader      *bufio.Reader
	partialLine []byte // the part of an unfinished line that has been read so far
}

func armLogTrigger(n *cluster.Node, want *plan.Trigger, fire func(string)) (fault.ArmedTrigger, error) {
	return followLogs(want, fire, filepath.Join(n.Dir(), "stdout.log"), filepath.Join(n.Dir(), "stderr.log"))
}

func followLogs(want *plan.Trigger, fire func(string), paths ...string) (_ fault.ArmedTrigger, err error) {
	t := &logTrigger{spec: want, done: make(chan struct{})}
	expr := secret.MatchMaskedToo(regexp.QuoteMeta(want.Log) + "|(?:" + want.Log + ")")
	if t.pattern, err = regexp.Compile(expr); err != nil {
		return nil, err
	}
	for _, path := range paths {
		l := &logFile{path: path}
		if l.file, err = os.Open(path); err != nil {
			t.close()
			return nil, err
		}
		l.armedOffset, _ = l.file.Seek(0, io.SeekEnd) // seeking in a regular file does not fail
		l.reader, t.logs = bufio.NewReaderSize(l.file, maxLineBytes), append(t.logs, l)
	}
	ctx, stop := context.WithCancel(context.Background())
	t.stop = stop
	go func() {
		defer close(t.done)
		defer t.close()
		for !t.scanNewLines(ctx, fire) && clock.Sleep(ctx, logPollInterval) {
		}
	}()
	return t, nil
}

func (t *logTrigger) close() {
	for _, l := range t.logs {
		l.file.Close()
	}
}

// scanNewLines reads the lines that were appended to the logs, and reports whether the trigger fired.
func (t *logTrigger) scanNewLines(ctx context.Context, fire func(string)) bool {
	for _, l := range t.logs {
		for ctx.Err() == nil {
			part, err := l.reader.ReadSlice('\n')
			l.partialLine = append(l.partialLine, part...)
			if err != nil && len(l.partialLine) < maxLineBytes {
				break
			}
			line := strings.TrimRight(string(l.partialLine), "\r\n")
			l.partialLine = l.partialLine[:0]
			if at := t.pattern.FindStringIndex(line); at != nil {
				t.matchCount++
				if t.matchCount == t.spec.Nth {
					fire("log line: " + excerpt(line, at[1]))
					return true
				}
			}
		}
	}
	return false
}

// excerpt shortens a line to about maxExcerptBytes, and keeps the part just before the byte offset given by end.
func excerpt(line string, end int) string {
	if from := end - maxExcerptBytes*3/4; len(line) > maxExcerptBytes && from > 0 {
		line = "…" + line[from:]
	}
	if len(line) > maxExcerptBytes {
		line = line[:maxExcerptBytes] + "…"
	}
	return strings.ToValidUTF8(line, "")
}

func (t *logTrigger) Release(context.Context) {
	t.stop()
	<-t.done
}

var numberPattern = regexp.MustCompile(`[[:xdigit:]]*\d[[:xdigit:]]*`)

// Similar returns log lines that resemble the requested text, with the most similar first. Lines that differ only in
// numbers are reported once.
func (t *logTrigger) Similar(context.Context) []string {
	type form struct {
		line                 string
		score                float64
		end, countSinceArmed int
	}
	var forms []*form
	byText := map[string]*form{}
	for _, l := range t.logs {
		text, at := readTail(l.path)
		for line := range strings.Lines(text) {
			key := numberPattern.ReplaceAllString(line, "0")
			if byText[key] == nil {
				f := &form{line: strings.TrimSpace(line)}
				f.score, f.end = bestMatch(t.spec.Log, f.line)
				byText[key] = f
				forms = append(forms, f)
			}
			at += int64(len(line))
			if at > l.armedOffset {
				byText[key].countSinceArmed++
			}
		}
	}
	sortByScore(forms, func(f *form) float64 { return f.score + 0.1*float64(min(f.countSinceArmed, 1)) })
	out := describeTooFew(t.matchCount, t.spec.Nth)
	for _, f := range forms {
		when := "only before the trigger was armed"
		if f.countSinceArmed > 0 {
			when = quantity.Plural(f.countSinceArmed, "time")
		}
		out = append(out, fmt.Sprintf("log line, %s: %s", when, excerpt(f.line, f.end)))
	}
	return out
}

// bestMatch returns the highest [nearest.Similarity] between want and a short part of line, and the end offset of that part.
func bestMatch(want, line string) (score float64, end int) {
	for from := 0; from < len(line); from += len(want) {
		to := min(from+2*len(want), len(line))
		if s := nearest.Similarity(want, line[from:to]); s > score {
			score = s
			end = to
		}
	}
	return score, end
}

// readTail returns the last [logTailBytes] bytes of a file and their offset. It returns "" if the file cannot be read.
func readTail(path string) (text string, from int64) {
	f, err := os.Open(path)
	if err != nil {
		return "", 0
	}
	defer f.Close()
	from, _ = f.Seek(-logTailBytes, io.SeekEnd) // fails for a shorter file, which is then read from its start
	b, _ := io.ReadAll(io.LimitReader(f, logTailBytes))
	return string(b), from
}
