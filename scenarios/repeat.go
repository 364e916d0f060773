package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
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
}

// repeatSpec returns the spec that decodes timeline.repeat. *repeat stays nil if the file lacks that field.
func repeatSpec(repeat **Repeat) *spec {
	r := &Repeat{}
	length := durationSpec("how long the repetitions go on", "2h", &r.For)
	return &spec{
		doc:    "repeat the faults, load entries and actions, as in a soak test; a duration is short for {for: DURATION}",
		scalar: length.scalar, beforeDecode: func(*yamldoc.Node) { *repeat = r }, fields: []field{
			{"for", true, length},
			{"every", false, durationSpec("time between the starts of two repetitions (default: until the last entry "+
				"ends, plus the length of recovery)", "1m", &r.Every)},
		},
	}
}

// repetitions returns how many times the timeline's faults, load entries and actions run, and at what interval. It
// returns nil if the timeline does not repeat.
func (t Timeline) repetitions() *plan.Repeat {
	if t.Repeat == nil {
		return nil
	}
	_, end := t.entriesTimeRange()
	every := max(cmp.Or(t.Repeat.Every, end+cmp.Or(t.Recovery, defaultRepeatGap)), 1)
	// If the last entry has no duration, add a nanosecond, so that it starts before the fault phase ends.
	if slices.ContainsFunc(t.entries(), func(e timelineEntry) bool { return e.start == end }) {
		end++
	}
	return &plan.Repeat{Every: every, Times: int((t.Repeat.For-end)/every) + 1}
}

// repeatEntries returns all repetitions of entries, ordered by repetition. fieldsOf returns pointers to an entry's ID,
// start and end.
func repeatEntries[T any](entries []T, r *plan.Repeat, fieldsOf func(*T) (id *string, start, end *time.Duration)) []T {
	if r == nil || len(entries) == 0 {
		return entries
	}
	out := slices.Repeat(entries, r.Times)
	for i := range out {
		n := i / len(entries)
		id, start, end := fieldsOf(&out[i])
		*id = plan.RepeatedID(*id, n+1)
		*start, *end = *start+time.Duration(n)*r.Every, *end+time.Duration(n)*r.Every
	}
	return out
}

// addRepetitions adds the second and later repetitions of the faults and load entries to p, and sorts the load entries
// by start time.
func (t Timeline) addRepetitions(p *plan.Plan) {
	p.Repeat = t.repetitions()
	p.Faults = repeatEntries(p.Faults, p.Repeat, func(f *plan.Fault) (*string, *time.Duration, *time.Duration) {
		return &f.ID, &f.Start, &f.End
	})
	fieldsOf := func(e *plan.LoadEntry) (*string, *time.Duration, *time.Duration) { return &e.ID, &e.Start, &e.End }
	p.Load.Entries = repeatEntries(p.Load.Entries, p.Repeat, fieldsOf)
	slices.SortStableFunc(p.Load.Entries, func(a, b plan.LoadEntry) int { return cmp.Compare(a.Start, b.Start) })
}

// validateRepeat validates timeline.repeat against the entries that it repeats.
func (t Timeline) validateRepeat() []problem {
	r := t.Repeat
	if r == nil {
		return nil
	}
	if out := slices.Concat(checkTimeRange("timeline.repeat.for", r.For, maxRunDuration),
		checkTimeRange("timeline.repeat.every", r.Every, maxRunDuration)); out != nil {
		return out
	}
	reject := func(field, hint, format string, a ...any) []problem {
		return []problem{{
			path: "timeline.repeat" + field, msg: fmt.Sprintf(format,
				a...), hint: hint, dependsOn: []string{"timeline"},
		}}
	}
	start, end := t.entriesTimeRange()
	entries, all := len(t.entries()), t.repetitions()
	switch show := quantity.Duration; {
	case entries == 0:
		return reject("", "for a long run without faults, write baseline: "+show(r.For),
			"the timeline has no fault, load entry or action to repeat")
	case len(t.Fixes) > 0:
		return reject("", "remove fixes, or write them as actions", "a timeline with fixes cannot repeat")
	case all.Every < max(end-start, minChangePeriod):
		return reject(".every", "write every: "+show(end+defaultRepeatGap),
			"every %s is shorter than the %s that one repetition takes",
			show(all.Every), show(max(end-start, minChangePeriod)))
	case r.For < max(end, 1):
		return reject(".for", "write for: "+show(end+all.Every),
			"for %s ends before the first repetition does, at %s", show(r.For), show(end))
	case all.Times*entries > maxRepeatedEntries:
		every := r.For/time.Duration(maxRepeatedEntries/entries) + time.Second
		return reject(".every", "write every: "+show(every.Truncate(time.Second)),
			"%d repetitions make %d entries; at most %d", all.Times, all.Times*entries, maxRepeatedEntries)
	}
	return nil
}
