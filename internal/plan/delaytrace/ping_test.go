package delaytrace

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// pingOutput returns a line for each reply, which is "SEQ MS" or "SEQ MS TIMESTAMP".
func pingOutput(replies ...string) string {
	var text strings.Builder
	for _, reply := range replies {
		fields := strings.SplitN(reply+" ", " ", 3)
		fmt.Fprintf(&text, "%s64 bytes from db: icmp_seq=%s ttl=64 time=%s ms\n", fields[2], fields[0], fields[1])
	}
	return text.String()
}

// stampedPing returns replies of 5 ms with the given timestamps.
func stampedPing(stamps ...string) (text string) {
	for i, stamp := range stamps {
		text += pingOutput(fmt.Sprint(i+1, " 5 ", stamp))
	}
	return text
}

const windowsReply = "Reply from 192.0.2.1: bytes=32 time=5ms TTL=57\r\n"

var pingOutputs = []timedCase{
	{"no times", pingOutput("1 5", "2 9"), "1s [5ms 9ms]"},
	{"a lost reply", pingOutput("1 5", "4 9"), "1s [5ms 5ms 5ms 9ms]"},
	{"a late reply", pingOutput("1 5", "3 9", "2 1500"), "1s [5ms 1.5s 9ms]"},
	{"a late first reply", pingOutput("2 9", "1 1500"), "1s [1.5s 9ms]"},
	{"two recordings", pingOutput("1 5", "2 6", "1 7", "2 8"), "1s [5ms 6ms 7ms 8ms]"},
	{"the numbers wrap", pingOutput("65535 5", "1 6"), "1s [5ms 5ms 6ms]"},
	{"a summary", pingOutput("1 5", "2 9") + "2 packets transmitted, 2 received, time 501ms\n", "500ms [5ms 9ms]"},
	{"a loss in the summary", pingOutput("1 5") + "2 packets transmitted, 1 packets received\n", "1s [5ms 5ms]"},
	{"-O", "no answer yet for icmp_seq=1\n" + pingOutput("2 9", "1 1500"), "1s [1.5s 9ms]"},
	{
		"losses on macOS",
		"Request timeout for icmp_seq 0\n" + pingOutput("1 5", "2 9") + "Request timeout for icmp_seq 3\n",
		"1s [5ms 5ms 9ms 9ms]",
	},
	{"BusyBox", "PING db (10.0.0.7): 56 data bytes\n64 bytes from 10.0.0.7: seq=0 ttl=64 time=0.5 ms\n", "1s [500µs]"},
	{"Windows in German", windowsPingOutput, "1s [2ms 2ms 20ms]"},
	{"Windows with IPv6", "Antwort von 2001:db8::1: Zeit=7ms\n", "1s [7ms]"},
	{
		"losses on Windows",
		"Pinging db with 32 bytes of data:\nGeneral failure.\n" + windowsReply + "Request timed out.\n" +
			"Reply from 10.0.0.1: Destination host unreachable.\n\nPing statistics for db:\nControl-C\n",
		"1s [5ms 5ms 5ms 5ms]",
	},
	{
		"PowerShell's stamps",
		"3/1/2024 11:59:59 AM - " + windowsReply + "3/1/2024 12:00:01 PM - " + windowsReply, "2s [5ms 5ms]",
	},
	{"-D", pingOutput("1 5 [1700000000.005]", "3 100 [1700000000.502]"), "200ms [5ms 5ms 100ms]"},
	{"--apple-time at midnight", stampedPing("23:59:59.900000", "00:00:00.001000"), "100ms [5ms 5ms]"},
	{
		"stamps of the requests",
		pingOutput("1 5 10:00:00.0", "2 130 10:00:00.1", "3 5 10:00:00.2"), "100ms [5ms 130ms 5ms]",
	},
	{"ts", stampedPing("Mar 01 10:00:00", "Mar 01 10:00:05", "Mar 01 10:00:10"), "5s [5ms 5ms 5ms]"},
	{"ts at New Year", stampedPing("Dec 31 23:59:58", "Jan 01 00:00:03"), "5s [5ms 5ms]"},
	{"ts in February", stampedPing("Feb 28 23:59:58", "Mar 01 00:00:03"), "5s [5ms 5ms]"},
	{"ts -s", stampedPing("00:00:00", "00:00:02", "00:00:04"), "2s [5ms 5ms 5ms]"},
	{"ts -i", stampedPing("00:00:00.001", "00:00:00.202", "00:00:00.204"), "200ms [5ms 5ms 5ms]"},
	{"date", stampedPing("Fri Mar 1 23:59:59 UTC 2024:", "Sat Mar 2 00:00:02 UTC 2024:"), "3s [5ms 5ms]"},
	{
		"whole seconds",
		stampedPing("1700000000", "1700000001", "1700000001", "1700000002", "1700000002"),
		"500ms [5ms 5ms 5ms 5ms 5ms]",
	},
	{
		"a pause",
		pingOutput("1 5 10:00:00.505", "2 6 10:00:01.506", "3 7 10:00:04.507", "4 8 10:00:05.508"),
		"1s [5ms 6ms 6ms 6ms 7ms 8ms]",
	},
}

func TestPingIsReplayedAtItsOwnInterval(t *testing.T) { checkTimedCases(t, pingOutputs) }

// Ping's timer is a little late, some replies are lost, and others are overtaken.
func TestIntervalOfPingIsFoundFromFineAndFromWholeSecondStamps(t *testing.T) {
	const ms = time.Millisecond
	type reply struct {
		seq       int
		roundTrip time.Duration
		at        time.Time
	}

	random := rand.New(rand.NewPCG(3, 4))
	for range 100 {
		interval := []time.Duration{100 * ms, 200 * ms, 500 * ms, time.Second, 2 * time.Second}[random.IntN(5)]
		layout := []string{time.Stamp, time.StampMicro, time.RFC3339, time.TimeOnly}[random.IntN(4)]
		sent := time.Date(2024, 3, 1, 23, 59, 50, random.IntN(1e9), time.UTC)

		var replies []reply
		for seq := range 100 {
			sent = sent.Add(interval + time.Duration(random.IntN(4))*ms)
			roundTrip := time.Duration(10+random.IntN(20)+random.IntN(20)/19*random.IntN(2000)) * ms
			if seq == 0 || seq == 99 || random.IntN(20) > 0 {
				replies = append(replies, reply{seq, roundTrip, sent.Add(roundTrip)})
			}
		}
		slices.SortFunc(replies, func(a, b reply) int { return cmp.Compare(a.at.UnixNano(), b.at.UnixNano()) })

		text := ""
		for _, r := range replies {
			text += pingOutput(fmt.Sprint(r.seq, " ", r.roundTrip.Milliseconds(), " ", r.at.Format(layout)))
		}
		if trace, err := readDelays("f", text, Options{}); trace.Interval != interval || len(trace.Delays) != 100 {
			t.Errorf("%v, %s: %d delays for %v each, %v", interval, layout, len(trace.Delays), trace.Interval, err)
		}
	}
}
