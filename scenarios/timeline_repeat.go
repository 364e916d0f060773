package scenarios

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/seed"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

const (
	maxRepeatedEntries = 20_000          // maximum number of timeline entries, counting all repetitions
	defaultRepeatGap   = 5 * time.Second // pause between repetitions if the timeline has no recovery phase
)

// Repeat specifies how the timeline's faults, load entries and actions are repeated, as in a soak test.
type Repeat struct {
	For time.Duration // total duration of the repetitions; a repetition starts only if it fits completely
	// Every is the time between the starts of two repetitions. The default is the end time of the last entry plus a
	// pause. The pause is the length of the recovery phase, or 5s if there is no recovery phase.
	Every time.Duration
	// Spread varies each interval at random, uniformly from Every-Spread to Every+Spread. The seed determines the
	// intervals.
	Spread time.Duration `json:",omitempty"`
}

// repeatSpec returns the spec that decodes timeline.repeat. *repeat stays nil if the file lacks that field.
func repeatSpec(repeat **Repeat) *spec.Spec {
	r := &Repeat{}
	length := spec.Duration("the total time for which the timeline is repeated. A repetition starts only if it "+
		"can end within this time", "2h", &r.For)

	// Other tools take a number of repetitions, which must not be corrected to as many seconds.
	const takesNoCount = "repeat takes a total time, not a count: for 3 repetitions of 20s, write " +
		"repeat: {for: 1m, every: 20s}"
	rejected := map[string]string{}
	for _, key := range spec.CountKeys {
		rejected[key] = takesNoCount
	}
	beforeDecode := func(n *yamldoc.Node) {
		*repeat = r
		if _, err := strconv.Atoi(n.Text); err == nil {
			length.Scalar.Set = func(string) error { return errors.New(takesNoCount) }
		}
	}

	return &spec.Spec{
		Doc: "repeats the timeline's faults, changes of load and actions, as in a soak test. `repeat: 1h` is " +
			"short for `repeat: {for: 1h}`",
		Scalar: length.Scalar, BeforeDecode: beforeDecode, RejectedKeys: rejected, Fields: []spec.Field{
			spec.Required("for", length),
			spec.Optional("every", spec.Spread("the time from the start of one repetition to the start of the next. A "+
				"value such as `1m ± 20s` varies it at random. By default, it is the time until the last entry "+
				"has ended, plus the length of `recovery`, or plus 5s if there is no recovery "+
				"phase", "1m", func(s quantity.Spread) error {
				r.Every, r.Spread = s.Mean, s.Dev
				return nil
			})),
		},
	}
}

// repeatInterval returns the time between the starts of two repetitions. t.Repeat must not be nil.
func (t Timeline) repeatInterval() quantity.Spread {
	_, end := t.entriesTimeRange()
	every := max(cmp.Or(t.Repeat.Every, end+cmp.Or(t.Recovery, defaultRepeatGap)), 1)
	return quantity.Spread{Mean: every, Dev: t.Repeat.Spread}
}

// latestRepetitionStart returns the latest time at which a repetition can start and still fit into t.Repeat.For.
func (t Timeline) latestRepetitionStart() time.Duration {
	_, end := t.entriesTimeRange()
	// If the last entry has no duration, add a nanosecond, so that it starts before the fault phase ends.
	if slices.ContainsFunc(t.entries(), func(e timelineEntry) bool { return e.start == end }) {
		end++
	}
	return t.Repeat.For - end
}

// repetitionStarts returns the start of each repetition, counted from the start of the first. It returns nil if the
// timeline does not repeat. The seed matters only if the interval has a spread.
func (t Timeline) repetitionStarts(runSeed uint64) []time.Duration {
	if t.Repeat == nil {
		return nil
	}
	rng := seed.Stream(runSeed, "repeat")
	interval, latest := t.repeatInterval(), t.latestRepetitionStart()
	starts := []time.Duration{0}
	for start := interval.Draw(rng); start <= latest; start += interval.Draw(rng) {
		starts = append(starts, start)
	}
	return starts
}

// repeatEntries returns a copy of entries for each element of starts, shifted by that time. fieldsOf returns pointers
// to an entry's ID, start and end.
func repeatEntries[T any](
	entries []T, starts []time.Duration, fieldsOf func(*T) (id *string, start, end *time.Duration),
) []T {
	if starts == nil || len(entries) == 0 {
		return entries
	}
	out := slices.Repeat(entries, len(starts))
	for i := range out {
		n := i / len(entries)
		id, start, end := fieldsOf(&out[i])
		*id = plan.RepeatedID(*id, n+1)
		*start, *end = *start+starts[n], *end+starts[n]
	}
	return out
}

// addRepetitions adds the second and later repetitions of the faults and load entries to p, and sorts the load entries
// by start time. starts is the result of [Timeline.repetitionStarts].
func (t Timeline) addRepetitions(p *plan.Plan, starts []time.Duration) {
	if t.Repeat != nil {
		interval := t.repeatInterval()
		p.Repeat = &plan.Repeat{Times: len(starts), Every: interval.Mean, Spread: interval.Dev}
	}
	p.Faults = repeatEntries(p.Faults, starts, func(f *plan.Fault) (*string, *time.Duration, *time.Duration) {
		return &f.ID, &f.Start, &f.End
	})
	fieldsOf := func(e *plan.LoadEntry) (*string, *time.Duration, *time.Duration) { return &e.ID, &e.Start, &e.End }
	p.Load.Entries = repeatEntries(p.Load.Entries, starts, fieldsOf)
	slices.SortStableFunc(p.Load.Entries, func(a, b plan.LoadEntry) int { return cmp.Compare(a.Start, b.Start) })
}

// validateRepeat validates timeline.repeat against the entries that it repeats.
func (t Timeline) validateRepeat() []spec.Problem {
	r := t.Repeat
	if r == nil {
		return nil
	}
	if out := slices.Concat(checkTimeRange("timeline.repeat.for", r.For, maxRunDuration),
		checkTimeRange("timeline.repeat.every", r.Every, maxRunDuration),
		checkTimeRange("timeline.repeat.every", r.Spread, maxRunDuration)); out != nil {
		return out
	}
	reject := func(field, hint, format string, a ...any) []spec.Problem {
		return []spec.Problem{{
			Path: "timeline.repeat" + field, Msg: fmt.Sprintf(format,
				a...), Hint: hint, DependsOn: []string{"timeline"},
		}}
	}
	start, end := t.entriesTimeRange()
	entries, interval := len(t.entries()), t.repeatInterval()
	length := max(end-start, minChangePeriod)
	maxTimes := int(t.latestRepetitionStart()/max(interval.Min(), 1)) + 1
	withSpread := func(shortest time.Duration) quantity.Spread {
		return quantity.Spread{Mean: shortest + r.Spread, Dev: r.Spread}
	}
	switch show := quantity.Duration; {
	case entries == 0:
		return reject("", "for a long run without faults, write baseline: "+show(r.For),
			"the timeline has no fault, load entry or action to repeat")
	case len(t.Fixes) > 0:
		return reject("", "remove fixes, or write them as actions", "a timeline with fixes cannot repeat")
	case interval.Mean < length:
		return reject(".every", "write every: "+withSpread(end+defaultRepeatGap).String(),
			"every %s is shorter than the %s that one repetition takes", interval, show(length))
	case interval.Min() < length:
		return reject(".every", "write every: "+quantity.Spread{Mean: interval.Mean, Dev: interval.Mean - length}.String(),
			"every %s can be shorter than the %s that one repetition takes", interval, show(length))
	case r.For < max(end, 1):
		return reject(".for", "write for: "+show(end+interval.Max()),
			"for %s ends before the first repetition does, at %s", show(r.For), show(end))
	case maxTimes*entries > maxRepeatedEntries:
		every := r.For/time.Duration(maxRepeatedEntries/entries) + time.Second
		return reject(".every", "write every: "+withSpread(every.Truncate(time.Second)).String(),
			"%d repetitions make %d entries; at most %d", maxTimes, maxTimes*entries, maxRepeatedEntries)
	}
	return nil
}
