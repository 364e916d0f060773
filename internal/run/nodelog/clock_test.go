package nodelog

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

// newMidnightClock returns the clock of a 30 s run that crosses midnight after 10 s.
func newMidnightClock() *Clock {
	return &Clock{Zero: time.Date(2026, 2, 6, 23, 59, 50, 0, time.UTC), From: -2 * time.Second, To: 30 * time.Second}
}

func TestClockParsesCommonLogTimestampFormats(t *testing.T) {
	for line, want := range map[string]string{
		`2026-02-06T23:59:51.250Z [INFO]  n1.raft: entering follower state`: "1.25s",
		`{"level":"warn","ts":"2026-02-07T00:00:01.5Z","msg":"slow"}`:       "11.5s",
		`{"level":"warn","ts":"2026-02-07T01:00:01.500+0100","msg":"slow"}`: "11.5s",
		`{"level":"info","ts":1770422391.5,"msg":"zap"}`:                    "1.5s",
		`{"time": 1770422391500, "msg":"pino"}`:                             "1.5s",
		`7:M 06 Feb 2026 23:59:49.000 * Ready to accept connections`:        "-1s",
		`[7] 2026/02/06 23:59:52.000100 [INF] Server is ready`:              "2.0001s",
		`00:00:02.000 [main] WARN org.apache.zookeeper - x`:                 "12s",
		`2026-02-06 23:59:53,100 [myid:1] - WARN x`:                         "3.1s",
		`2026-02-06 23:59:53.100 UTC [9] LOG:  checkpoint`:                  "3.1s",
		`2026-02-06T18:59:53.1-05:00 x`:                                     "3.1s",
		`F0206 23:59:54.000000 7 main.go:1] x`:                              "4s",
		`time="2026-02-06T23:59:55.5Z" level=info`:                          "5.5s",
		`level=info ts=2026-02-06T23:59:55.5Z msg=x`:                        "5.5s",
		`[INFO] [2026-02-06 23:59:55.5] x`:                                  "5.5s",
		`Feb  6 23:59:56 host x`:                                            "about 6s",
		`2026/02/07 05:29:57 local time in India`:                           "about 7s",
		`01:59:57.000 local time without a date`:                            "7s",
		`listening`:                                                         "none",
		`lease expires at 2026-02-06T23:59:51Z`:                             "none",
		`{"msg":"x","request":{"time":"2026-02-06T23:59:51Z"}}`:             "none",
		`2025-02-06T23:59:51Z a year early`:                                 "none",
		`2026-02-06T23:50:00Z before the run`:                               "none",
		`00:07:00.000 fits no zone`:                                         "none",
		`1770422391 is a count`:                                             "none",
		`99:99:99`:                                                          "none",
	} {
		got := "none"
		if at, coarse, ok := newMidnightClock().Time(line); ok && coarse {
			got = "about " + at.String()
		} else if ok {
			got = at.String()
		}
		if got != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
}

func TestClockRejectsAmbiguousTimestamps(t *testing.T) {
	long := newMidnightClock()
	long.To = time.Hour
	if at, _, ok := long.Time("05:00:00.000 several zones fit"); ok {
		t.Errorf("an ambiguous zone gave %v", at)
	}
	if at, _, ok := (&Clock{To: time.Hour}).Time("00:00:01.000 x"); ok {
		t.Errorf("a run without a wall-clock start gave %v", at)
	}
	c := newMidnightClock()
	c.Time("23:59:51.000 in UTC")
	if at, _, ok := c.Time("00:59:52.000 an hour off"); ok {
		t.Errorf("a second zone in one file gave %v", at)
	}
}

func FuzzClock(f *testing.F) {
	f.Add(`{"ts":"2026-02-07T00:00:01.5Z"}`)
	f.Add(`7:M 06 Feb 2026 23:59:49.000 * x`)
	f.Fuzz(func(t *testing.T, line string) {
		c := newMidnightClock()
		if at, _, ok := c.Time(line); ok && (at < c.From || at > c.To) {
			t.Errorf("%q: %v is outside the run", line, at)
		}
	})
}

func TestScanReportsLineNumbersAndTruncatesLongLines(t *testing.T) {
	files := fstest.MapFS{"log": {Data: []byte("a\r\n\n" + strings.Repeat("x", 3*maxScannedBytes) + "\nlast")}}
	var got [][2]int
	err := Scan(files, "log", func(e Entry) { got = append(got, [2]int{e.LineNumber, len(e.Text)}) })
	if want := [][2]int{{1, 1}, {3, maxScannedBytes}, {4, 4}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("numbers and lengths %v, %v; want %v", got, err, want)
	}
}

func TestErrorQuotedInARunResultIsMatchedToItsLogLine(t *testing.T) {
	for _, tt := range []struct {
		text, quote string
		want        bool
	}{
		{"panic: boom", "panic: boom", true},
		{`{"level":"fatal","msg":"cannot save","error":"no space"}`, "cannot save: no space", true},
		{"ERROR Severe error:", "ERROR Severe error: java.io.IOException: x", true},
		{"panic", "panic: boom", false},
		{"anything", "", false},
	} {
		if got := (Entry{Text: tt.text}).Is(tt.quote); got != tt.want {
			t.Errorf("%q is %q: %v, want %v", tt.text, tt.quote, got, tt.want)
		}
	}
}
