package text

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// A timelineEntry is a fault, load change, action, mitigation or resource limit, as every view prints it.
type timelineEntry struct {
	id         string
	kind, name string  // identify the entry in JUnit, as in "fault: f1 net.delay"
	mark       run.Bit // whether it took effect, for [VerdictSymbol]
	label      string
	timing     string
	requested  string   // set if the notes may lack the requested parameters
	notes      []string // for the short screen; the first is the measurement
	details    []string // replace the notes in the other views
	recovery   int64    // the recovery time in ns, or -1 if there is none
}

// isVerified reports whether the entry was in place as requested, even if the store stayed below its limit.
func (e timelineEntry) isVerified() bool {
	return e.mark == run.EffectVerified || e.mark == unreachedLimit
}

// shortName returns the entry's id, or the name of a resource limit without its nodes.
func (e timelineEntry) shortName() string { return strings.Fields(e.id)[0] }

func capitalize(title string) string { return strings.ToUpper(title[:1]) + title[1:] }

// A timelineSection holds the entries of one kind.
type timelineSection struct {
	title   string
	entries []timelineEntry
}

// timelineSections returns the sections that have entries.
func timelineSections(r run.Result) []timelineSection {
	sections := []timelineSection{
		{"faults", entriesOf(r, r.Faults, newFaultEntry)},
		{"load changes", entriesOf(r, r.LoadEntries, newLoadEntry)},
		{"actions", entriesOf(r, r.Actions, newActionEntry)},
		{"fixes", entriesOf(r, r.Fixes, newFixEntry)},
		{"resource limits", entriesOf(r, r.Resources, newResourceEntry)},
	}
	return slices.DeleteFunc(sections, func(s timelineSection) bool { return s.entries == nil })
}

func entriesOf[T any](r run.Result, all []T, newEntry func(run.Result, T) timelineEntry) (entries []timelineEntry) {
	for _, item := range all {
		entries = append(entries, newEntry(r, item))
	}
	return entries
}

// FaultMark returns the word for [VerdictSymbol] that says whether a fault was injected, verified, reached and healed.
func FaultMark(f run.Fault) run.Bit {
	switch {
	case !WasInjected(f):
		return run.NotChecked
	case f.Bit == run.EffectVerified && f.Healed != run.HealedYes:
		return run.EffectUnmeasured
	case f.IsUnreachedLimit():
		return unreachedLimit
	}
	return f.Bit
}

func newFaultEntry(r run.Result, f run.Fault) timelineEntry {
	e := timelineEntry{
		id:       f.ID,
		kind:     "fault",
		name:     f.Label() + " " + f.Kind,
		mark:     FaultMark(f),
		label:    joinNonEmpty(" ", f.Label(), f.Kind, faultLocation(f)),
		timing:   "was not injected",
		notes:    []string{f.Explanation()},
		recovery: -1,
	}
	requested := "requested " + joinNonEmpty(" ", formatRequestedOrNothing(f), FormatPlannedStart(f))
	if !WasInjected(f) || f.Bit != run.EffectVerified {
		e.requested = withLabel("requested ", FormatRequested(f.Kind, NonDefaultParams(f.Kind, f.Requested)))
	}
	if !WasInjected(f) {
		e.details = append([]string{requested, f.Explanation()}, describeTrigger(f.Trigger)...)
		return e
	}

	e.timing = formatTiming(f.Start, f.End)
	e.notes = []string{RoundMeasurements(f.Why)}
	switch {
	case f.Bit != run.EffectVerified:
		e.timing += ": " + EffectLabel(f.Bit)
	case f.Healed != run.HealedYes:
		e.timing += ": " + HealLabel(f.Healed)
	case f.IsUnreachedLimit():
		e.notes = []string{f.DescribeUnreached()}
	default:
		e.notes = []string{describeVerifiedFault(f)}
	}
	if t := f.Trigger; t != nil {
		e.notes = append(e.notes, "triggered "+t.Event)
	}

	e.recovery = f.Recovery
	e.details = slices.Concat([]string{
		EffectLabel(f.Bit) + ", " + HealLabel(f.Healed) + "; latency recovery time: " + formatRecoveryTime(f, r.Phases),
		f.DescribeUnreached(),
		f.Why,
		requested,
		"measured " + formatParamsOrNothing(f.Measured) + withLabel("; provider ", f.Provider),
		labelIfNonZero("time from the restart until the node was ready: ", f.Restart, FormatDuration),
		withLabel("role moved: ", f.RoleMoved),
	}, describeTrigger(f.Trigger))
	if f.Overlap > 0 && f.Answered == 0 {
		e.details = append(e.details,
			fmt.Sprintf("none of the %d operations in flight completed while the fault was active", f.Overlap))
	}
	return e
}

// describeVerifiedFault returns the measurement, and the requested parameters whose values it does not show.
func describeVerifiedFault(f run.Fault) string {
	measured := cmp.Or(RoundMeasurements(cmp.Or(f.Brief, f.Why)), withLabel("measured ", FormatParams(f.Measured)))
	words := strings.FieldsFunc(measured, func(r rune) bool { return strings.ContainsRune(" +,()", r) })
	for i := range len(words) - 1 { // a unit may follow its number after a space
		words = append(words, words[i]+words[i+1])
	}

	rest := NonDefaultParams(f.Kind, f.Requested)
	maps.DeleteFunc(rest, func(key string, v any) bool {
		value := formatParamValue(key, v)
		return slices.Contains(words, value) || (key == "op" && strings.Contains(measured, value))
	})

	unaffected := withLabel("no operation met it on ", plan.Params(f.Measured).String(run.UnaffectedKey))
	return joinNonEmpty("; ", measured, requestsHit(f), unaffected, f.DescribeIdleLinks(), FormatRequested(f.Kind, rest))
}

// requestsHit says how many of the application's requests a fault on requests has hit. It is "" for other faults.
func requestsHit(f run.Fault) string {
	measured := plan.Params(f.Measured)
	if !measured.Has(run.RequestsHitKey) {
		return ""
	}
	return fmt.Sprintf("hit %.0f of %.0f matching requests", measured.Float(run.RequestsHitKey),
		measured.Float(run.RequestsMatchedKey))
}

func describeTrigger(t *run.Trigger) (lines []string) {
	switch {
	case t == nil:
		return nil
	case !neverFired(t):
		delay := FormatDuration(t.At - t.Armed)
		return []string{fmt.Sprintf("triggered on %s, %s after it was armed: %s", t.Node, delay, t.Event)}
	}

	for _, event := range t.Similar {
		lines = append(lines, "similar: "+event)
	}
	return append([]string{"trigger never fired: " + t.When + ": " + t.Why}, lines...)
}

func formatTiming(start, end int64) string {
	return "at " + FormatRunTime(start) + " for " + FormatDuration(end-start)
}

// formatRecoveryTime returns the time from healing a fault until latency was back at the baseline, or the reason why
// there is no such time.
func formatRecoveryTime(f run.Fault, phases []run.Phase) string {
	switch {
	case f.NotBack:
		return "the store did not recover"
	case slices.ContainsFunc(phases, func(p run.Phase) bool { return p.Name == "baseline" && p.Ops["all"].NotMeasured }):
		return "not measured"
	case f.Recovery < 0 && !slices.ContainsFunc(phases, func(p run.Phase) bool { return p.Name == "baseline" }):
		return "unknown without a baseline"
	case f.Recovery < 0:
		return "longer than the run"
	}
	return FormatDuration(f.Recovery)
}

func newLoadEntry(r run.Result, l run.LoadEntry) timelineEntry {
	e := timelineEntry{
		id:       l.ID,
		kind:     "load",
		name:     l.Label(),
		mark:     l.Verified,
		label:    l.Label() + " " + l.Requested,
		timing:   "did not start",
		notes:    []string{RoundMeasurements(DescribeOfferedLoad(l))},
		details:  []string{DescribeOfferedLoad(l)},
		recovery: -1,
	}
	if l.End != l.Start {
		e.timing = formatTiming(l.Start, l.End)
		e.details = append(e.details, "recovery time: "+formatRecoveryTime(run.Fault{Recovery: l.Recovery}, r.Phases))
		e.recovery = l.Recovery
	}
	return e
}

func newActionEntry(_ run.Result, a run.Action) timelineEntry {
	impact := withLabel("client impact: ", DescribeActionImpact(a))
	e := timelineEntry{
		id:       a.ID,
		kind:     "action",
		name:     a.Label() + " " + a.Kind,
		mark:     a.Verified,
		label:    joinNonEmpty(" ", a.Label(), a.Kind, withLabel("on ", abbreviateNodes(a.Nodes))),
		timing:   "at " + FormatRunTime(a.Start),
		notes:    briefIfVerified(a.Verified, describeActionEffect(a), withLabel("verified: ", a.Brief)),
		details:  []string{DescribeActionOutcome(a), DescribeAction(a), impact},
		recovery: -1,
	}
	if neverFired(a.Trigger) {
		e.timing = "did not start"
		e.details = describeTrigger(a.Trigger)
	} else if a.Trigger != nil {
		e.notes = append(e.notes, "triggered "+a.Trigger.Event)
	}
	return e
}

func newFixEntry(r run.Result, f run.Fix) timelineEntry {
	what, effect := describeFix(r, f)
	e := timelineEntry{
		id:      f.ID,
		kind:    "fix",
		name:    f.ID,
		mark:    f.TookHold,
		label:   f.ID + " " + what,
		notes:   []string{effect},
		details: []string{effect, f.Why},
	}
	if f.TookHold != run.EffectVerified {
		e.notes[0] = RoundMeasurements(f.Why)
	}
	return e
}

func newResourceEntry(_ run.Result, x run.Resource) timelineEntry {
	name := ResourceName(x)
	return timelineEntry{
		id:      name,
		kind:    "resource",
		name:    name,
		mark:    x.Verified,
		label:   name,
		timing:  "throughout",
		notes:   briefIfVerified(x.Verified, x.Why, x.Brief),
		details: []string{x.Why},
	}
}

func briefIfVerified(verified run.Bit, why, brief string) []string {
	if verified == run.EffectVerified {
		why = cmp.Or(brief, why)
	}
	return []string{RoundMeasurements(why)}
}

// printTimelineDetails prints every entry with all that is known about it, and a summary after its last repetition.
func printTimelineDetails(b *printer, r run.Result) {
	for _, section := range timelineSections(r) {
		b.printHeading(capitalize(section.title), "")
		for _, repetitions := range groupRepetitions(section.entries, func(e timelineEntry) string { return e.id }) {
			for _, e := range repetitions {
				b.printBullet(b.withVerdictSymbol(string(e.mark), joinNonEmpty(" ", e.label, e.timing)), "")
				b.printDetails(e.details...)
			}
			if len(repetitions) > 1 {
				b.printBullet("", repetitions[0].name+", all repetitions: "+summarizeRepetitions(repetitions))
			}
		}
	}
}

func summarizeRepetitions(all []timelineEntry) string {
	var recoveries []int64
	verified := 0
	for _, e := range all {
		if e.isVerified() {
			verified++
		}
		if e.recovery >= 0 {
			recoveries = append(recoveries, e.recovery)
		}
	}

	text := fmt.Sprintf("%d of %d verified", verified, len(all))
	if n := len(recoveries); n > 0 {
		slices.Sort(recoveries)
		text += fmt.Sprintf("; %d recovered: median %s, max %s",
			n, FormatDuration(recoveries[n/2]), FormatDuration(recoveries[n-1]))
	}
	return text
}
