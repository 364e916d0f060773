package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/scenarios/internal/yamldoc"
)

// spreadSpec returns a spec that parses a duration with an optional spread, such as 5s ± 2s, and passes it to set.
func spreadSpec(doc, example string, set func(quantity.Spread) error) *spec {
	return &spec{doc: doc, scalar: &scalarSpec{example: example, pattern: delayWithJitterPattern, set: func(t string) error {
		s, err := quantity.ParseSpread(t)
		if err != nil {
			return err
		}
		return set(s)
	}}}
}

// A latencyDecoder decodes the fields that set the one-way delay of a link and its jitter. The jitter may be written in
// its own field or after the delay, as in 5ms ± 1ms, but not in both.
type latencyDecoder struct {
	delay, jitter       *time.Duration
	hasDelay, hasJitter bool // whether the file sets them, even to 0
}

// delaySpec returns the spec of a latency that covers the given number of trips over the link: 1 for a one-way delay
// and 2 for a round trip.
func (l *latencyDecoder) delaySpec(doc, example string, trips time.Duration) *spec {
	sp := spreadSpec(doc, example, func(s quantity.Spread) error {
		*l.delay = s.Mean / trips
		return l.setJitter(s.Dev/trips, s.String())
	})
	sp.beforeDecode = func(n *yamldoc.Node) {
		_, _, hasSpread := quantity.CutSpread(n.Text)
		l.hasDelay = true
		l.hasJitter = l.hasJitter || hasSpread
	}
	return sp
}

// keepZeros replaces the network's profile by its values, if it would take a 0 in the file for an unset field.
func (l *latencyDecoder) keepZeros(n *plan.Network) {
	want := n.WithProfile()
	if l.hasDelay {
		want.Delay = n.Delay
	}
	if l.hasJitter || want.Delay == 0 {
		want.Jitter = n.Jitter
	}

	if want != n.WithProfile() {
		want.Profile = ""
		*n = want
	}
}

// jitterSpec returns the spec of the field that holds only the jitter.
func (l *latencyDecoder) jitterSpec(doc, example string) *spec {
	return parsedSpec(doc, example, durationPattern, new(time.Duration), func(t string) (time.Duration, error) {
		jitter, err := quantity.ParseDuration(t)
		if err != nil {
			return 0, err
		}
		l.hasJitter = true
		return jitter, l.setJitter(jitter, t)
	})
}

// setJitter stores a jitter other than 0. text is the value that it comes from, for the error message.
func (l *latencyDecoder) setJitter(jitter time.Duration, text string) error {
	switch {
	case jitter == 0:
	case *l.jitter != 0:
		return &hintedError{text + " sets the jitter a second time", "remove the field jitter"}
	default:
		*l.jitter = jitter
	}
	return nil
}

// fixedQuantityPatterns lists the schema's patterns of the quantities that take no spread.
var fixedQuantityPatterns = []string{
	durationPattern, sizePattern, bitRatePattern, percentPattern, cpuAmountPattern, ratePattern, countPattern,
}

// rejectSpread returns an error if text has a spread, as in 5s ± 2s, and the field takes only a fixed quantity.
func (s *scalarSpec) rejectSpread(text string) error {
	mean, _, hasSpread := quantity.CutSpread(text)
	mean = strings.TrimSpace(mean)
	// A field's pattern may add alternatives, such as never, to the pattern of its type.
	isFieldType := func(pattern string) bool { return strings.HasPrefix(s.pattern, pattern) }
	if !hasSpread || mean == "" || !slices.ContainsFunc(fixedQuantityPatterns, isFieldType) {
		return nil
	}
	return &hintedError{fmt.Sprintf("%s has a random spread, but this field takes a fixed value", text), "write " + mean}
}
