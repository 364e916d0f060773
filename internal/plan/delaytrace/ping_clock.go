package delaytrace

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"
)

// defaultPingInterval applies if the output has neither timestamps nor a summary.
const defaultPingInterval = time.Second

var (
	// pingTextStartPattern matches where ping's own text begins: "64 bytes from", or the address in a line of Windows.
	pingTextStartPattern = regexp.MustCompile(`[0-9]+ (?i:bytes|octets) |\S+ ?: [^\s=<]+[=<]`)
	// stampPattern matches a timestamp without the brackets, separators and words around it.
	stampPattern = regexp.MustCompile(`[\pL0-9].*[0-9](?: ?[APap][Mm]\b|Z)?|[0-9]`)
)

// findStamp returns the timestamp before or after a reply, or "".
func findStamp(text string) string {
	before := ""
	if at := pingTextStartPattern.FindStringIndex(text); at != nil {
		before = stampPattern.FindString(text[:at[0]])
	}
	if isNumber(before) || isTimestamp(before) {
		return before
	}

	after := stampPattern.FindString(text[pingReplyPattern.FindStringIndex(text)[1]:])
	if clockPattern.MatchString(after) {
		return after
	}
	return ""
}

// A pingClock holds the timestamps of ping's replies.
type pingClock struct {
	replies   []pingReply   // those with a stamp, which is their At, in file order
	tick      time.Duration // a second if the stamps have no fractions, and otherwise 0
	increment time.Duration // the median stamp, if each counts from the line above, as with ts -i
}

func newPingClock(replies []pingReply) (c pingClock, _ *Error) {
	replies = slices.DeleteFunc(slices.Clone(replies), pingReply.lacksStamp)
	if len(replies) == 0 {
		return c, nil
	}

	var cells []cell
	for _, r := range replies {
		if isNumber(r.stamp) {
			r.stamp = strings.Replace(r.stamp, ",", ".", 1)
		}
		cells = append(cells, cell{r.Line, r.stamp})
	}

	title := "" // parseTimes tells the unit of a Unix time from its length
	if !unixTimePattern.MatchString(cells[0].text) {
		title = "s"
	}
	stamps, _, err := parseTimes(cells, title, ".")
	if err != nil {
		return c, err
	}
	c.increment = findIncrement(cells[0], stamps)
	if c.increment > 0 {
		return c, nil
	}

	if !slices.ContainsFunc(stamps, func(t time.Duration) bool { return t%time.Second != 0 }) {
		c.tick = time.Second
	}
	for i, r := range replies {
		if i > 0 && stamps[i] < stamps[i-1] {
			return c, &Error{Line: r.Line, Msg: "the timestamp is before that of the reply above"}
		}
		r.At = stamps[i]
		c.replies = append(c.replies, r)
	}
	return c, nil
}

// findIncrement returns the median stamp if the stamps begin near zero and then stay level, and otherwise 0.
func findIncrement(first cell, stamps []time.Duration) time.Duration {
	start, err := time.ParseDuration(first.text + "s")
	if s := splitTimestamp(first); s.date == midnight {
		start, err = s.clock, nil
	}
	if err != nil || len(stamps) < 3 {
		return 0
	}

	typical := start + median(stamps[1:])
	last := start + stamps[len(stamps)-1]
	if start < typical/2 && (last < typical*5/4 || !slices.IsSorted(stamps)) {
		return typical
	}
	return 0
}

// interval returns the time between two requests, or 0 if the stamps are irregular. reported holds the intervals that
// ping's summaries imply.
func (c pingClock) interval(reported []time.Duration) (time.Duration, *Error) {
	if c.increment%time.Second != 0 {
		return roundPingInterval(c.increment, 0), nil
	}
	if len(c.replies) < 2 {
		return roundPingInterval(cmp.Or(median(reported), c.increment, defaultPingInterval), 0), nil
	}
	requests := shiftedByRequest(c.replies, sendingTime)
	if interval := roundPingInterval(median(reported), 0); reported != nil && c.tick > 0 && c.fits(requests, interval) {
		return interval, nil
	}

	// Of the replies with one stamp, only the first tells a time: it came just after the clock ticked.
	marks := c.replies
	if c.tick > 0 {
		marks = slices.CompactFunc(slices.Clone(marks), func(a, b pingReply) bool { return a.At == b.At })
	}
	if len(marks) < len(c.replies) {
		marks = marks[1:]
	}
	if len(marks) < 2 {
		return 0, &Error{Line: c.replies[0].Line, Msg: "the timestamps are too coarse to show the interval"}
	}

	// A stamp is usually the time of the reply, but a script may also write that of the request.
	stampTime := func(r pingReply) time.Duration { return r.At }
	for _, timeOf := range []func(pingReply) time.Duration{sendingTime, stampTime} {
		sorted := shiftedByRequest(marks, timeOf)
		first, last := sorted[0], sorted[len(sorted)-1]
		count := time.Duration(last.request - first.request)
		estimate := (last.At - first.At) / count

		interval := roundPingInterval(estimate, min(c.tick, estimate)/count)
		if c.fits(shiftedByRequest(c.replies, timeOf), interval) {
			return interval, nil
		}
	}
	return 0, nil
}

func sendingTime(r pingReply) time.Duration { return r.At - time.Duration(min(r.Value, float64(day))) }

// shiftedByRequest returns a copy of replies in the order of their requests, with the times that timeOf gives.
func shiftedByRequest(replies []pingReply, timeOf func(pingReply) time.Duration) []pingReply {
	sorted := slices.SortedFunc(slices.Values(replies), compareRequests)
	for i, r := range sorted {
		sorted[i].At = timeOf(r)
	}
	return sorted
}

// roundPingInterval returns the roundest interval that can explain a measured one, since ping's timer is a little late.
func roundPingInterval(measured, uncertainty time.Duration) time.Duration {
	fits := func(d time.Duration) bool { return (d - measured).Abs() <= measured/30+uncertainty }
	return cmp.Or(roundestDuration(measured, fits), max(measured.Round(minInterval), minInterval))
}

// fits reports whether the times of requests agree with one request in each interval.
func (c pingClock) fits(requests []pingReply, interval time.Duration) bool {
	for i := 1; i < len(requests); i++ {
		before, r := requests[i-1], requests[i]
		expected := time.Duration(r.request-before.request) * interval
		if (r.At - before.At - expected).Abs() > c.tick+interval/4+expected/20 {
			return false
		}
	}
	return true
}

// irregularRecording returns r with each reply at the time that its stamp gives.
func (c pingClock) irregularRecording(r Recording, all []pingReply) (Recording, *Error) {
	if i := slices.IndexFunc(all, pingReply.lacksStamp); i >= 0 {
		return r, &Error{Line: all[i].Line, Msg: "the reply has no timestamp, unlike others", Hint: intervalHint}
	}

	var times []time.Duration
	for _, reply := range shiftedByRequest(c.replies, sendingTime) {
		r.Samples = append(r.Samples, reply.Sample)
		times = append(times, reply.At.Round(max(c.tick, time.Microsecond)))
	}
	err := r.setTimes(times)
	return r, err
}
