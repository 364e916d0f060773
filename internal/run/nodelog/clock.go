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
	if m := epochPattern().FindString(text[:min(len(text), 24)]); inTimeField && m != "" {
		v, _ := strconv.ParseFloat(m, 64) // the pattern matches only valid numbers
		if v > 1e12 {
			v /= 1e3
		}
		t = time.UnixMicro(int64(math.Round(v * 1e6))).Sub(c.Zero)
		return t, len(m) == 10, c.isInRun(t)
	}
	m := timestampPattern().FindStringSubmatch(text[:min(len(text), 64)])
	if m == nil {
		return 0, false, false
	}
	date, timeOfDay, zone := strings.TrimRight(strings.TrimLeft(m[1], "IWE"), "T "), m[2], strings.TrimSpace(m[3])
	if len(date) == len("F0102") {
		date = date[1:]
	}
	coarse = len(timeOfDay) == len("15:04:05")
	switch {
	case zone != "":
		t, ok = c.resolve(date, timeOfDay, parseUTCOffset(zone))
		return t, coarse, ok
	case c.offsetKnown:
		t, ok = c.resolve(date, timeOfDay, c.offset)
		return t, coarse, ok
	}
	// Try UTC first. Otherwise accept another time zone only if no other zone also puts the timestamp inside the run.
	if t, ok = c.resolve(date, timeOfDay, 0); ok {
		c.offsetKnown = true
		return t, coarse, true
	}
	var fits []time.Duration
	for offset := -12 * time.Hour; offset <= 14*time.Hour; offset += 15 * time.Minute {
		if at, fit := c.resolve(date, timeOfDay, offset); fit && (fits == nil || at != t) {
			t = at
			fits = append(fits, offset)
		}
	}
	if len(fits) != 1 {
		return 0, false, false
	}
	c.offset = fits[0]
	c.offsetKnown = true
	return t, coarse, true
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
