package delaytrace

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// defaultPingInterval applies if the output has neither timestamps nor a summary.
const defaultPingInterval = time.Second

// pingReplyPattern matches a reply in the output of ping on Linux, BSD, macOS and Windows. It accepts any word in place
// of "time", which Windows translates.
var pingReplyPattern = regexp.MustCompile(
	`(?:[ _]seq=[0-9]+(?: (?:ttl|hlim)=[0-9]+)?|(?i:bytes?|octets)=[0-9]+|^Reply from \S+)` +
		` \pL+([=<])([0-9]+(?:[.,][0-9]+)?) ?ms\b`)

var (
	pingSequencePattern  = regexp.MustCompile(`[ _]seq=([0-9]{1,5})\b`)
	pingTimestampPattern = regexp.MustCompile(`^\s*\[([0-9]{1,10}(?:[.,][0-9]+)?)\]`)
	pingSummaryPattern   = regexp.MustCompile(`^([0-9]{1,9}) packets transmitted,.* time ([0-9]{1,12})ms`)
)

// readPing returns the round-trip times in the output of ping. It ignores lost and duplicate replies.
func readPing(lines []line) (Trace, *Error) {
	t := Trace{Source: "round trips of ping"}
	var clock pingClock

	for _, l := range lines {
		clock.readSummary(l.text)
		m := pingReplyPattern.FindStringSubmatch(l.text)
		if m == nil || strings.Contains(l.text, "DUP!") {
			continue
		}
		if m[1] == "<" {
			return t, &Error{
				Line: l.number,
				Msg:  fmt.Sprintf("ping reports only that this round trip is below %sms", m[2]),
				Hint: "record with a ping that prints fractions of a millisecond, or remove such lines",
			}
		}

		d, err := parseInUnit(strings.Replace(m[2], ",", ".", 1), time.Millisecond)
		if err != nil {
			return t, &Error{Line: l.number, Msg: err.Error()}
		}
		t.add(d, l.number)
		t.requests = append(t.requests, clock.readReply(l.text, d))
	}

	if t.Delays == nil {
		return t, &Error{Line: lines[0].number, Msg: "ping got only duplicate replies"}
	}
	t.Interval = clock.interval()
	return t, nil
}

// A pingClock finds out which request each reply belongs to, and how far apart the requests were.
type pingClock struct {
	isAnswered       map[int]bool
	end              int // the number after the highest request so far
	request, seq     int // of the latest reply
	stampedRequest   int // the latest request whose reply had a timestamp
	stampedAt        time.Duration
	intervals        []time.Duration // between such requests
	intervalOfReport time.Duration   // from ping's summary
}

// readReply returns the number of a reply's request. Replies may be lost or out of order, and the sequence numbers may
// begin again.
func (c *pingClock) readReply(text string, roundTrip time.Duration) (request int) {
	request = c.end
	if m := pingSequencePattern.FindStringSubmatch(text); m != nil {
		seq, _ := strconv.Atoi(m[1]) // The pattern allows only a few digits.
		if bySeq := c.request + seq - c.seq; c.end > 0 && bySeq >= 0 && !c.isAnswered[bySeq] {
			request = bySeq
		}
		c.seq = seq
	}

	if c.isAnswered == nil {
		c.isAnswered = map[int]bool{}
	}
	c.isAnswered[request] = true
	c.request = request
	c.end = max(c.end, request+1)

	c.readTimestamp(text, roundTrip)
	return request
}

func (c *pingClock) readTimestamp(text string, roundTrip time.Duration) {
	m := pingTimestampPattern.FindStringSubmatch(text)
	if m == nil {
		return
	}
	repliedAt, err := time.ParseDuration(strings.Replace(m[1], ",", ".", 1) + "s")
	if err != nil {
		return
	}

	sentAt := repliedAt - roundTrip
	if c.stampedAt != 0 {
		c.intervals = append(c.intervals, (sentAt-c.stampedAt)/time.Duration(c.request-c.stampedRequest))
	}
	c.stampedRequest = c.request
	c.stampedAt = sentAt
}

func (c *pingClock) readSummary(text string) {
	m := pingSummaryPattern.FindStringSubmatch(text)
	if m == nil {
		return
	}

	sent, _ := strconv.ParseInt(m[1], 10, 64) // The pattern allows only a few digits.
	total, _ := strconv.ParseInt(m[2], 10, 64)
	if sent > 1 {
		c.intervalOfReport = time.Duration(total) * time.Millisecond / time.Duration(sent-1)
	}
}

// interval returns the time between two requests, to two digits, since ping's timer is a little late.
func (c *pingClock) interval() time.Duration {
	interval := c.intervalOfReport
	if c.intervals != nil {
		interval = slices.Sorted(slices.Values(c.intervals))[len(c.intervals)/2]
	}
	if interval <= 0 {
		return defaultPingInterval
	}

	unit := time.Millisecond
	for interval >= 100*unit && unit < time.Second {
		unit *= 10
	}
	return max(interval.Round(unit), time.Millisecond)
}

// ByTime returns the output of ping with one delay for each interval, and up to limit of them. A request without a
// reply repeats the delay before it.
func (t Trace) ByTime(limit int) Trace {
	timed := Trace{Source: t.Source, Interval: t.Interval}
	indexOf := map[int]int{}
	for i, request := range t.requests {
		indexOf[request] = i
	}

	latest := 0
	for request := range min(slices.Max(t.requests)+1, limit) {
		if i, isAnswered := indexOf[request]; isAnswered {
			latest = i
		}
		timed.add(t.Delays[latest], t.Lines[latest])
	}
	return timed
}
