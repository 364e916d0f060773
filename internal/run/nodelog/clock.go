package nodelog

import (
	"math"
	"strconv"
	"strings"
	"time"

	"brownout/internal/run"
)

// A Clock converts the timestamps in one log file to times relative to the run's time zero. It recognizes a timestamp
// only at the start of a line or in a time field, and only if the timestamp lies within the run. Every other line has
// no time.
type Clock struct {
	Zero     time.Time     // wall-clock time at the run's time zero
	From, To time.Duration // start and end of the run, relative to Zero

	offset      time.Duration // UTC offset of the log's timestamps that have no time zone
	offsetKnown bool          // whether offset has been determined

	// Most lines of a large log have the second of the previous one, which spares them the patterns.
	secondText string        // the previous timestamp up to its fraction, with what preceded it in the line
	second     time.Duration // the time of secondText
}

// NewClock returns the clock for a run that lasted until end or until its last event, whichever is later. The clock's
// [Clock.Zero] is unset if the run did not record its wall-clock start time.
func NewClock(events []run.Event, end int64) Clock {
	const slack = 5 * time.Second // how far a timestamp may lie outside the recorded events
	var c Clock
	first := int64(0)
	for _, e := range events {
		first = min(first, e.T)
		end = max(end, e.T)
		if e.Type != run.LoadStarted {
			continue
		}
		if d, err := run.Unpack[run.LoadStartData](e); err == nil {
			// Zero stays unset for older runs, which have no ZeroTime
			c.Zero, _ = time.Parse(time.RFC3339Nano, d.ZeroTime)
		}
	}
	c.From, c.To = time.Duration(first)-slack, time.Duration(end)+slack
	return c
}

var (
	// timestampPattern matches a timestamp after an optional process id and log level. Its groups are the date, the
	// time of day and the zone. It accepts the date formats of RFC 3339, Go's log package, Redis, syslog and glog.
	timestampPattern = lazyRegexp(`^(?:\[\d+\] |\d+:[MSCX] )?(?:\[?(?i:` + levelWords + `)\]?:? +)?\[?` +
		`(\d{4}[-/]\d\d[-/]\d\d[T ]|\d\d? [A-Z][a-z]{2} \d{4} |[A-Z][a-z]{2} [ \d]\d |[IWEF]\d{4} )?` +
		`(\d\d:\d\d:\d\d(?:[.,]\d{1,9})?)( ?(?:Z|UTC|[-+]\d\d:?\d\d)\b)?`)
	// epochPattern matches a Unix time in seconds or milliseconds.
	epochPattern = lazyRegexp(`^(\d{10}(?:\.\d+)?|\d{13})\b`)
	jsonTimeKeys = []string{`"ts":`, `"time":`, `"timestamp":`, `"@timestamp":`}
	dateLayouts  = []string{"2006-01-02", "2006/01/02", "2 Jan 2006", "Jan _2", "0102"}
)

// Time returns the time of a log line relative to the run's time zero; ok is false if the line has no usable timestamp.
// coarse is true if the timestamp has only whole seconds. Lines must be passed in order, because the first timestamp
// without a time zone determines the UTC offset of the whole file.
func (c *Clock) Time(line string) (t time.Duration, coarse, ok bool) {
	text, inTimeField := findTimeField(line)
	if c.Zero.IsZero() {
		return 0, false, false
	}

	if c.secondText == "" || !strings.HasPrefix(text, c.secondText) {
		if t, coarse, ok = c.parseEpoch(text, inTimeField); ok {
			return t, coarse, c.isInRun(t)
		}

		m := timestampPattern().FindStringSubmatch(text[:min(len(text), 64)])
		if m == nil {
			return 0, false, false
		}
		if t, ok = c.resolveInZone(m[1], m[2], strings.TrimSpace(m[3])); !ok {
			return 0, false, false
		}

		c.secondText = m[0][:len(m[0])-len(m[3])-len(m[2])+len("15:04:05")]
		fraction, _ := parseFraction(text[len(c.secondText):])
		c.second = t - fraction
	}

	fraction, hasFraction := parseFraction(text[len(c.secondText):])
	t = c.second + fraction
	return t, !hasFraction, c.isInRun(t)
}

// parseFraction parses the fraction of a second with which a text begins, such as ".25".
func parseFraction(text string) (fraction time.Duration, ok bool) {
	if text == "" || (text[0] != '.' && text[0] != ',') {
		return 0, false
	}

	unit := time.Second
	for i := 1; i < len(text) && '0' <= text[i] && text[i] <= '9'; i++ {
		unit /= 10
		fraction += unit * time.Duration(text[i]-'0')
	}
	return fraction, unit < time.Second
}

// parseEpoch parses a Unix time. A number outside a time field is none.
func (c *Clock) parseEpoch(text string, inTimeField bool) (t time.Duration, coarse, ok bool) {
	if !inTimeField {
		return 0, false, false
	}

	number := epochPattern().FindString(text[:min(len(text), 24)])
	seconds, err := strconv.ParseFloat(number, 64)
	if seconds > 1e12 {
		seconds /= 1e3
	}
	return time.UnixMicro(int64(math.Round(seconds * 1e6))).Sub(c.Zero), len(number) == 10, err == nil
}

// resolveInZone is like [Clock.resolve] for the groups of timestampPattern. zone may be "".
func (c *Clock) resolveInZone(date, timeOfDay, zone string) (t time.Duration, ok bool) {
	date = strings.TrimRight(strings.TrimLeft(date, "IWE"), "T ")
	if len(date) == len("F0102") {
		date = date[1:]
	}

	switch {
	case zone != "":
		return c.resolve(date, timeOfDay, parseUTCOffset(zone))
	case c.offsetKnown:
		return c.resolve(date, timeOfDay, c.offset)
	}

	// Try UTC first. Otherwise accept another time zone only if no other zone also puts the timestamp inside the run.
	if t, ok = c.resolve(date, timeOfDay, 0); ok {
		c.offsetKnown = true
		return t, true
	}
	var fits []time.Duration
	for offset := -12 * time.Hour; offset <= 14*time.Hour; offset += 15 * time.Minute {
		if at, fit := c.resolve(date, timeOfDay, offset); fit && (fits == nil || at != t) {
			t = at
			fits = append(fits, offset)
		}
	}
	if len(fits) != 1 {
		return 0, false
	}
	c.offset = fits[0]
	c.offsetKnown = true
	return t, true
}

func (c *Clock) isInRun(t time.Duration) bool { return c.From <= t && t <= c.To }

// resolve returns the time in the run that matches timeOfDay and date in the time zone with the given UTC offset. An
// empty date matches any day. ok is false unless exactly one time inside the run matches.
func (c *Clock) resolve(date, timeOfDay string, offset time.Duration) (t time.Duration, ok bool) {
	parsed, err := time.Parse("15:04:05", timeOfDay)
	if err != nil {
		return 0, false
	}
	const day = 24 * time.Hour
	first := c.Zero.Add(c.From + offset).UTC()
	sinceMidnight := parsed.Sub(time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC))
	for local := first.Truncate(day).Add(sinceMidnight); ; local = local.Add(day) {
		at := local.Sub(c.Zero) - offset
		if at > c.To {
			return t, ok
		}
		if at >= c.From && (date == "" || matchesDate(date, local)) {
			if ok {
				return 0, false
			}
			t = at
			ok = true
		}
	}
}

// matchesDate reports whether date is the date of t in one of dateLayouts.
func matchesDate(date string, t time.Time) bool {
	for _, layout := range dateLayouts {
		if t.Format(layout) == date || (layout[0] == '2' && "0"+t.Format(layout) == date) {
			return true
		}
	}
	return false
}

// parseUTCOffset parses a time zone that is written as Z, UTC, +hh:mm or +hhmm.
func parseUTCOffset(zone string) time.Duration {
	n, _ := strconv.Atoi(strings.ReplaceAll(zone, ":", "")) // 0 for Z and UTC
	return time.Duration(n/100)*time.Hour + time.Duration(n%100)*time.Minute
}

// findTimeField returns the rest of a JSON or logfmt line, starting at the value of its time field. If the line has no
// such field, it returns the whole line and false.
func findTimeField(line string) (text string, found bool) {
	if strings.HasPrefix(line, "{") {
		for _, name := range jsonTimeKeys {
			if before, value, ok := strings.Cut(line, name); ok && !strings.Contains(before[1:], "{") {
				return strings.TrimLeft(value, ` "`), true
			}
		}
	}
	text = line
	if strings.HasPrefix(line, "level=") {
		_, text, _ = strings.Cut(line, " ")
	}
	if name, value, ok := strings.Cut(text, "="); ok && (name == "time" || name == "ts" || name == "t") {
		return strings.TrimPrefix(value, `"`), true
	}
	return line, false
}
