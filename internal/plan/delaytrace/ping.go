package delaytrace

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/plan"
)

// pingReplyPattern matches a reply in the output of ping on Linux, BSD, macOS, BusyBox and Windows. It accepts any word
// in place of "time", which Windows translates.
var pingReplyPattern = regexp.MustCompile(
	`(?:[ _][rs]eq=[0-9]+(?: [a-z]+=[0-9]+)*?|(?i:bytes?|octets|байт)=[0-9]+|: [^\s=]+=32|\S*:\S*:[0-9a-f%]+ ?:)` +
		` [^\s=<0-9]+([=<])([0-9]+(?:[.,][0-9]+)?) ?(?:ms\b|мс)`)

var (
	pingSequencePattern = regexp.MustCompile(`[ _][rs]eq[= ]([0-9]{1,5})\b`)
	pingHeaderPattern   = regexp.MustCompile(`\bPING6? ?\S`)
	pingSummaryPattern  = regexp.MustCompile(
		`\b([0-9]{1,9}) packets transmitted, ([0-9]{1,9}) (?:.* time ([0-9]{1,12}) ?ms)?`)
	// These match Windows' header, and the sentence by which it reports a lost reply, in any language.
	windowsHeaderPattern  = regexp.MustCompile(`(?i)ping.* [0-9]+ .*:$`)
	windowsFailurePattern = regexp.MustCompile(`^[^=]+[.。]$`)
)

func isPingReply(l line) bool {
	return strings.ContainsAny(l.text, "=<") && pingReplyPattern.MatchString(withSingleSpaces(l.text))
}

// A pingReply is the first reply to a request.
type pingReply struct {
	Sample
	request int
	stamp   string // "" if the line has no timestamp
}

func (r pingReply) lacksStamp() bool { return r.stamp == "" }

func compareRequests(a, b pingReply) int { return cmp.Compare(a.request, b.request) }

// A pingLog finds out which request each line of ping's output belongs to. Replies may be lost or out of order, and the
// sequence numbers may begin again.
type pingLog struct {
	replies    []pingReply // in file order
	isAnswered map[int]bool
	start, end int // the lowest request so far, and the number after the highest

	// These describe the current run of ping.
	runStart, runReplies int
	hasSequence          bool // whether request and seq are set
	request, seq         int  // of the latest line with a sequence number
	awaitsReply          bool // whether the line above is Windows' header, or reports on a request

	reportedIntervals []time.Duration // from the summary of each run
}

// readPing returns the round-trip times in the output of ping, each at the time of its request. interval is the time
// between two requests, or 0 to take it from the file.
func readPing(lines []line, interval time.Duration) (Recording, *Error) {
	log := pingLog{isAnswered: map[int]bool{}}
	for _, l := range lines {
		if err := log.read(line{l.number, strings.Trim(withSingleSpaces(l.text), `",;`)}); err != nil {
			return Recording{}, err
		}
		if len(log.replies) > plan.MaxTraceEntries {
			return Recording{}, tooLongError("", l.number, fmt.Sprint(plan.MaxTraceEntries, " delays"))
		}
	}
	if log.replies == nil {
		return Recording{}, &Error{Line: lines[0].number, Msg: "ping got only duplicate replies"}
	}

	r := Recording{Source: "round trips of ping", isTimed: true, interval: interval}
	if interval <= 0 {
		clock, err := newPingClock(log.replies)
		if err == nil {
			r.interval, err = clock.interval(log.reportedIntervals)
		}
		if err != nil {
			err.Hint = joinHints(err.Hint, intervalHint)
			return r, err
		}
		if r.interval == 0 {
			return clock.irregularRecording(r, log.replies)
		}
	}

	slices.SortFunc(log.replies, compareRequests)
	if first := log.replies[0]; first.request > log.start { // The first requests have no delay before them to repeat.
		r.Samples = append(r.Samples, first.Sample)
	}
	for _, reply := range log.replies {
		reply.At = startOfInterval(reply.request-log.start, r.interval)
		r.Samples = append(r.Samples, reply.Sample)
	}
	r.lostTail = log.end - 1 - log.replies[len(log.replies)-1].request
	return r, nil
}

func (p *pingLog) read(l line) *Error {
	awaitedReply := p.awaitsReply
	p.awaitsReply = false

	switch reply := pingReplyPattern.FindStringSubmatch(l.text); {
	case strings.Contains(l.text, "DUP!"):
	case reply != nil:
		return p.readReply(l, reply[1], reply[2])
	case pingSequencePattern.MatchString(l.text):
		p.countRequest(l.text, func(int) bool { return true })
	case pingSummaryPattern.MatchString(l.text):
		p.readSummary(pingSummaryPattern.FindStringSubmatch(l.text))
	case strings.Contains(l.text, "timed out") || (awaitedReply && windowsFailurePattern.MatchString(l.text)):
		p.end++
		p.awaitsReply = true
	case pingHeaderPattern.MatchString(l.text):
		p.beginRun()
	default:
		p.awaitsReply = windowsHeaderPattern.MatchString(l.text)
	}
	return nil
}

func (p *pingLog) readReply(l line, relation, milliseconds string) *Error {
	if relation == "<" {
		return &Error{
			Line: l.number,
			Msg:  fmt.Sprintf("ping reports only that this round trip is below %sms", milliseconds),
			Hint: "record with a ping that prints fractions of a millisecond, or remove such lines",
		}
	}
	roundTrip, err := Delay.parse(cell{l.number, strings.Replace(milliseconds, ",", ".", 1)}, ".", 1e6)
	if err != nil {
		return err
	}

	// A reply to a request before the first one was overtaken, so it took longer than the first reply.
	request := p.countRequest(l.text, func(request int) bool {
		wasOvertaken := len(p.replies) > 0 && roundTrip > p.replies[0].Value && p.runStart == 0
		return !p.isAnswered[request] && (request >= p.runStart || wasOvertaken)
	})
	p.isAnswered[request] = true
	p.runReplies++
	p.awaitsReply = !p.hasSequence
	p.replies = append(p.replies, pingReply{Sample{Value: roundTrip, Line: l.number}, request, findStamp(l.text)})
	return nil
}

// countRequest returns the request that a line belongs to. That is a new one, unless the line's sequence number leads
// to one that isPossible.
func (p *pingLog) countRequest(text string, isPossible func(request int) bool) int {
	const sequenceNumbers = 1 << 16
	request := p.end
	if m := pingSequencePattern.FindStringSubmatch(text); m != nil {
		seq, _ := strconv.Atoi(m[1]) // The pattern allows only a few digits.
		step := seq - p.seq
		if step < -sequenceNumbers/2 {
			step += sequenceNumbers
		}
		if p.hasSequence && isPossible(p.request+step) {
			request = p.request + step
		}
		p.hasSequence = true
		p.request, p.seq = request, seq
	}

	p.start = min(p.start, request)
	p.end = max(p.end, request+1)
	return request
}

// readSummary counts the requests that no line reports, unless lines of the run were removed.
func (p *pingLog) readSummary(m []string) {
	sent, _ := strconv.Atoi(m[1]) // The pattern allows only a few digits.
	received, _ := strconv.Atoi(m[2])
	total, _ := strconv.ParseInt(m[3], 10, 64)

	if received == p.runReplies {
		p.end = max(p.end, cmp.Or(p.runStart, p.start)+sent)
	}
	if sent > 1 && total > 0 {
		p.reportedIntervals = append(p.reportedIntervals, time.Duration(total)*time.Millisecond/time.Duration(sent-1))
	}
	p.beginRun()
}

func (p *pingLog) beginRun() {
	p.runStart = p.end
	p.runReplies = 0
	p.hasSequence = false
}
