package causes

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

// TestLogLinesOfRealStoresAreClassifiedByKindOfWork classifies log lines that real stores wrote. Each row of the file
// has the form "expected result | log line".
func TestLogLinesOfRealStoresAreClassifiedByKindOfWork(t *testing.T) {
	b, err := os.ReadFile("testdata/lines.txt")
	if err != nil {
		t.Fatal(err)
	}
	for row := range strings.Lines(string(b)) {
		want, line, ok := strings.Cut(strings.TrimSpace(row), " | ")
		if !ok {
			continue // a heading with the name of a store
		}
		got := "nothing"
		if l, ok := classifyLogMessage(splitMessage(line)); ok {
			got = l.kind.name + " " +
				map[workBoundary]string{workBegins: "begins", workEnds: "ends", nodeBecomesReady: "ready"}[l.boundary]
			if l.duration > 0 {
				got += " after " + time.Duration(l.duration).Round(time.Millisecond).String()
			}
		}
		if got != want {
			t.Errorf("%s\nis %q, want %q", line, got, want)
		}
	}
}

func TestStartupLogLinesAreConvertedToTimedRecoverySteps(t *testing.T) {
	var marks []logEvent
	for i, line := range []string{
		"recovered v3 backend", "kvstore restored", "a became candidate", "a became leader",
		"ready to serve client requests", "recovered a lease", "triggering snapshot", "saved snapshot",
	} {
		l, _ := classifyLogMessage(line, "")
		marks = append(marks, logEvent{classifiedLogLine: l, at: int64(i+2) * second})
	}
	var got []string
	for _, a := range pairLogEvents("n1", marks, []int64{second}) {
		got = append(got, fmt.Sprint(a.name, " ", a.Start/second, "-", a.End/second))
	}
	const want = "recovery 1-2, recovery 2-3, election 4-5, recovery 5-6, snapshot 8-9"
	if strings.Join(got, ", ") != want {
		t.Errorf("%q, want %s", got, want)
	}
}

// An error is a refusal because of a limit, another refusal, or not a refusal.
func TestStoreErrorMessagesAreClassified(t *testing.T) {
	for text, want := range map[string]refusalKind{
		"rpc error: code = ResourceExhausted desc = etcdserver: mvcc: database space exceeded":   refusedByLimit,
		"OOM command not allowed when used memory > 'maxmemory'.":                                refusedByLimit,
		"rpc error: code = InvalidArgument desc = etcdserver: request is too large":              refusedByLimit,
		"FATAL: sorry, too many clients already (SQLSTATE 53300)":                                refusedByLimit,
		"UNAVAIL too many writes are waiting (max_queue, max_queue_bytes)":                       refusedOther,
		"NOREPLICAS Not enough good replicas to write.":                                          refusedOther,
		"no answer from n1: rpc error: code = DeadlineExceeded desc = context deadline exceeded": notRefused,
		"no answer from n1: read tcp 10.77.0.9:4->10.77.0.1:6379: i/o timeout":                   notRefused,
		"dial tcp 10.77.0.1:2379: connect: connection refused":                                   notRefused,
		"not sent: the load ended before a client was free":                                      notRefused,
		"LOADING Redis is loading the dataset in memory":                                         notRefused,
		"UNAVAIL leadership is being transferred":                                                notRefused,
	} {
		if got := classifyRefusal(text); got != want {
			t.Errorf("%s: %d, want %d", text, got, want)
		}
	}
}

// For any log line, the duration must not be negative, and the quote must be short and valid UTF-8.
func FuzzClassify(f *testing.F) {
	f.Add(`{"msg":"finished compaction","took":"1m2.5s"}`)
	f.Add("12:00:00 INFO snapshot taken in 99999999999999999999 ms \xff")
	f.Fuzz(func(t *testing.T, line string) {
		message, details := splitMessage(line)
		l, _ := classifyLogMessage(message, details)
		if quote := shortenLogMessage(message); l.duration < 0 || len(quote) > 128 || !utf8.ValidString(quote) {
			t.Errorf("%q: took %d, quote %q", line, l.duration, quote)
		}
	})
}
