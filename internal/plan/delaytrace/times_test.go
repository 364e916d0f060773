package delaytrace

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// A timedCase is a file with the interval and the delays at which it is replayed.
type timedCase struct{ name, text, want string }

func checkTimedCases(t *testing.T, cases []timedCase) {
	t.Helper()
	for _, tt := range cases {
		trace, err := readDelays("f", tt.text, Options{})
		if got := fmt.Sprint(trace.Interval, trace.Delays); err != nil || got != tt.want {
			t.Errorf("%s: %.200s, %v; want %s", tt.name, got, err, tt.want)
		}
	}
}

const twoSecondsApart = "2s [5ms 9ms]"

var timedTables = []timedCase{
	{"seconds", "time (s),rtt (ms)\n0,5\n2,9\n", twoSecondsApart},
	{"no header", "0s,5ms\n2s,9ms\n", twoSecondsApart},
	{"minutes", "time (min),rtt_ms\n0,5\n2,9\n", "2m0s [5ms 9ms]"},
	{"Unix times without a header", "1709287200,5ms\n1709287202,9ms\n", twoSecondsApart},
	{"offsets on a disk", "offset,lat_ms\n4096,5\n8192,9\n", "0s [5ms 9ms]"},
	{"elapsed", "elapsed_ms,rtt_ms\n1000,5\n3000,9\n", twoSecondsApart},
	{"the times come last", "rtt_ms|sent\n5|1700000000000\n9|1700000002000\n", twoSecondsApart},
	{"newest first", "t;Verz\xf6gerung (ms)\n2,0;9,0\n0,0;5,0\n", twoSecondsApart},
	{"titles", "Link 7\nExported,2024-03-01\nProbes,2\n,\nt,rtt_ms\n---,---\n0,5\n,\n2,9\n", twoSecondsApart},
	{"two columns", "Date;Time;RTT (ms)\n13.03.2024;23:59:59;5\n14.03.2024;00:00:01;9\n", twoSecondsApart},
	{"spaces", "time rtt_ms\nMar 1 2024 11:59:59 PM 5\nMar 2 2024 12:00:01 AM 9\n", twoSecondsApart},
	{"a spreadsheet's days", "time,rtt_ms\n45352.4166666667,5\n45352.4166898148,9\n", twoSecondsApart},
	{"an inexact timer", "t,rtt_ms\n0,5\n1.02,6\n1.99,7\n3.01,8\n", "1s [5ms 6ms 7ms 8ms]"},
	{"irregular", "t,rtt_ms\n0,5\n1.5,6\n2,7\n3,8\n", "500ms [5ms 5ms 5ms 6ms 7ms 7ms 8ms 8ms]"},
	{"unsorted", "t,rtt_ms\n0,5\n2,7\n1,6\n", "1s [5ms 6ms 7ms]"},
	{"lost probes", "t,rtt_ms\n0,NaN\n1,5\n2,7\n3,\n", "1s [5ms 5ms 7ms 7ms]"},
	{"a note", "t,rtt_ms\n0,5\n2,9\n\nSource: probe 7\n", twoSecondsApart},
	{"a coarse clock", "t,rtt_ms\n10:00:00,5\n10:00:01,6\n10:00:01,7\n10:00:02,8\n", "500ms [5ms 6ms 7ms 8ms]"},
	{"row numbers", "seq,rtt_ms\n0,5\n1,9\n", "0s [5ms 9ms]"},
	{"the index of a data frame", ",rtt_ms\n0,5\n1,9\n", "0s [5ms 9ms]"},
	{"time is the round trip", "seq,time_ms\n0,5\n1,9\n", "0s [5ms 9ms]"},
	{"another duration", "rtt_ms,connect time\n5,3\n9,2\n", "0s [5ms 9ms]"},
}

func TestTableWithTimesIsReplayedByThem(t *testing.T) { checkTimedCases(t, timedTables) }

func TestDatesAreReadAsSpreadsheetsWriteThem(t *testing.T) {
	var cases []timedCase
	for _, layout := range []string{
		time.RFC3339, time.RFC1123, time.UnixDate, time.StampMilli, time.DateTime, time.TimeOnly,
		"3:04:05 PM", "04:05.0", "02.01.2006 15:04:05", "2.1.06, 15:04:05,000", "02/01/2006 15:04:05",
		"1/2/2006 3:04:05 PM", "01-02-06 15:04:05", "2.1.2006 15.04.05",
		"2 Jan 2006 15:04:05", "02-Jan-06 15:04:05", "Monday, January 2, 2006 3:04:05 pm", "2006/1/2 15:04:05",
		"06-01-02 15:04:05", "20060102T150405", "20060102150405", "02/Jan/2006:15:04:05 -0700", "2006-01-02_15:04:05",
	} {
		// The order of day and month does not matter within a day, and is clear after the 12th.
		for _, start := range []time.Time{
			time.Date(2024, 3, 1, 11, 59, 59, 0, time.UTC), time.Date(2024, 3, 13, 23, 59, 59, 0, time.UTC),
		} {
			first, second := start.Format(layout), start.Add(2*time.Second).Format(layout)
			text := fmt.Sprintf("at,rtt_ms\n%q,5\n%q,9\n", first, second)
			cases = append(cases, timedCase{first, text, twoSecondsApart})
		}
	}
	checkTimedCases(t, cases)
}

func TestEachDelayAppliesAtItsIrregularTime(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		text := "time_ms,rtt_ms\n"
		var times []time.Duration
		for at := 0; len(times) < 50; at += 300 + random.IntN(3000) {
			times = append(times, time.Duration(at)*time.Millisecond)
			text += fmt.Sprintf("%d,%d\n", at, len(times))
		}

		trace, err := readDelays("f", text, Options{})
		if err != nil {
			t.Fatal(err)
		}
		for i, at := range times {
			slot := (at + 20*time.Millisecond) / trace.Interval
			if want := time.Duration(i+1) * time.Millisecond; trace.Delays[slot] != want {
				t.Fatalf("%v after %v, want %v", trace.Delays[slot], at, want)
			}
		}
	}
}
