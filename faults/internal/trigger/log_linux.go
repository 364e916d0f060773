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
	"brownout/internal/escape/secret"
	"brownout/internal/plan"
)

const (
	logPoll     = 2 * time.Millisecond
	longestLine = 64 << 10 // the rest of a line counts as another
	shownBytes  = 200
	recentLog   = 4 << 20 // of each file, in which similar lines are sought
)

// A logTrigger follows a node's stdout and stderr. It does not hold the node.
type logTrigger struct {
	want    *plan.Trigger
	pattern *regexp.Regexp
	logs    []*logFile
	stop    context.CancelFunc
	done    chan struct{}
	matched int
}

// A logFile is read as it grows.
type logFile struct {
	path    string
	from    int64 // its size when the trigger was armed
	file    *os.File
	reader  *bufio.Reader
	partial []byte // a line without its end
}

func armLog(n *cluster.Node, want *plan.Trigger, fire func(string)) (fault.Armed, error) {
	return followLogs(want, fire, filepath.Join(n.Dir(), "stdout.log"), filepath.Join(n.Dir(), "stderr.log"))
}

func followLogs(want *plan.Trigger, fire func(string), paths ...string) (_ fault.Armed, err error) {
	t := &logTrigger{want: want, done: make(chan struct{})}
	expr := secret.Pattern(regexp.QuoteMeta(want.Log) + "|(?:" + want.Log + ")")
	if t.pattern, err = regexp.Compile(expr); err != nil {
		return nil, err
	}
	for _, path := range paths {
		l := &logFile{path: path}
		if l.file, err = os.Open(path); err != nil {
			t.close()
			return nil, err
		}
		l.from, _ = l.file.Seek(0, io.SeekEnd) // a regular file
		l.reader, t.logs = bufio.NewReaderSize(l.file, longestLine), append(t.logs, l)
	}
	ctx, stop := context.WithCancel(context.Background())
	t.stop = stop
	go func() {
		defer close(t.done)
		defer t.close()
		for !t.scan(ctx, fire) && fault.Sleep(ctx, logPoll) {
		}
	}()
	return t, nil
}

func (t *logTrigger) close() {
	for _, l := range t.logs {
		l.file.Close()
	}
}

// scan reads the new lines, and reports whether the trigger fired.
func (t *logTrigger) scan(ctx context.Context, fire func(string)) bool {
	for _, l := range t.logs {
		for ctx.Err() == nil {
			part, err := l.reader.ReadSlice('\n')
			l.partial = append(l.partial, part...)
			if err != nil && len(l.partial) < longestLine {
				break
			}
			line := strings.TrimRight(string(l.partial), "\r\n")
			l.partial = l.partial[:0]
			if at := t.pattern.FindStringIndex(line); at != nil {
				t.matched++
				if t.matched == t.want.Nth {
					fire("log line: " + excerpt(line, at[1]))
					return true
				}
			}
		}
	}
	return false
}

// excerpt shortens a line, and keeps the bytes before end.
func excerpt(line string, end int) string {
	if from := end - shownBytes*3/4; len(line) > shownBytes && from > 0 {
		line = "…" + line[from:]
	}
	if len(line) > shownBytes {
		line = line[:shownBytes] + "…"
	}
	return strings.ToValidUTF8(line, "")
}

func (t *logTrigger) Release(context.Context) {
	t.stop()
	<-t.done
}

var digits = regexp.MustCompile(`[[:xdigit:]]*\d[[:xdigit:]]*`)

// Similar returns one line of each form, by how much of the text its best part has.
func (t *logTrigger) Similar(context.Context) []string {
	type form struct {
		line         string
		score        float64
		end, waiting int
	}
	var forms []*form
	byText := map[string]*form{}
	for _, l := range t.logs {
		text, at := tail(l.path)
		for line := range strings.Lines(text) {
			key := digits.ReplaceAllString(line, "0")
			if byText[key] == nil {
				f := &form{line: strings.TrimSpace(line)}
				f.score, f.end = bestPart(t.want.Log, f.line)
				byText[key] = f
				forms = append(forms, f)
			}
			at += int64(len(line))
			if at > l.from {
				byText[key].waiting++
			}
		}
	}
	closest(forms, func(f *form) float64 { return f.score + 0.1*float64(min(f.waiting, 1)) })
	out := tooFew(t.matched, t.want.Nth)
	for _, f := range forms {
		when := "only before the trigger was armed"
		if f.waiting > 0 {
			when = fault.Plural(f.waiting, "time")
		}
		out = append(out, fmt.Sprintf("log line, %s: %s", when, excerpt(f.line, f.end)))
	}
	return out
}

// bestPart returns the highest [likeness] of a short part of a line, and the end of that part.
func bestPart(want, line string) (score float64, end int) {
	for from := 0; from < len(line); from += len(want) {
		to := min(from+2*len(want), len(line))
		if s := likeness(want, line[from:to]); s > score {
			score = s
			end = to
		}
	}
	return score, end
}

// tail returns the last [recentLog] bytes of a file and their offset; nothing if it cannot be read.
func tail(path string) (text string, from int64) {
	f, err := os.Open(path)
	if err != nil {
		return "", 0
	}
	defer f.Close()
	from, _ = f.Seek(-recentLog, io.SeekEnd) // fails in a shorter file
	b, _ := io.ReadAll(io.LimitReader(f, recentLog))
	return string(b), from
}
