package text

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/run"
)

// LatencyTableNotes returns the notes that belong under every latency table.
func LatencyTableNotes(r run.Result) (notes []string) {
	if disturbance := describeDisturbance(r); disturbance != "" {
		notes = append(notes, disturbance)
	}
	notes = append(notes, downtimeNotes(r)...)
	if hasOutageOfItsOwn(r) {
		notes = append(notes, withTimeouts(r, "longest downtime: "+DescribeOutage(*r.LongestOutage)))
	}
	if r.Failovers != nil {
		notes = append(notes, r.Failovers.String())
	}

	for _, p := range r.Phases {
		if p.ByNode != nil {
			notes = append(notes, describeNodeLoads(p.Name, p.ByNode))
		}
	}
	for _, p := range r.Periods {
		if p.ByNode != nil {
			notes = append(notes, describeNodeLoads(p.ID, p.ByNode))
		}
	}
	return append(notes, LoadToolNotes(r)...)
}

// LatencyCaveats returns the notes that limit what the table's figures show.
func LatencyCaveats(r run.Result) (notes []string) {
	if disturbance := describeDisturbance(r); disturbance != "" {
		notes = append(notes, disturbance)
	}
	if isRateAdjusted(r) {
		notes = append(notes, adjustedRateNote)
	}
	return append(notes, LoadToolNotes(r)...)
}

const adjustedRateNote = "ok/s is adjusted for the chance of random arrivals"

func isRateAdjusted(r run.Result) bool {
	return slices.ContainsFunc(r.Phases, func(p run.Phase) bool { return p.Ops["all"].AdjustedRate > 0 })
}

// namePeriod names a timeline entry and those that overlap it, as in "f1 cpu.quota +f2,f3".
func namePeriod(p run.Period, spans []entrySpan) string {
	return p.ID + " " + p.Kind + withLabel(" +", abbreviateIDs(overlappingEntries(spans, p.ID), ","))
}

func disturbanceMark(disturbed string) string {
	if disturbed == "" {
		return ""
	}
	return " *"
}

// describeDisturbance names the periods that the host disturbed, and says how it disturbed the first.
func describeDisturbance(r run.Result) string {
	var names []string
	first := ""
	add := func(name, disturbed string) {
		if disturbed != "" {
			names = append(names, name)
			first = cmp.Or(first, disturbed)
		}
	}

	for _, p := range r.Phases {
		if hasRow(r, p) {
			add(p.Name, p.Disturbed)
		}
	}
	for _, p := range r.Periods {
		add(p.ID, p.Disturbed)
	}
	return withLabel("* the host disturbed "+abbreviateIDs(names, ", ")+": ", RoundMeasurements(first))
}

// hasRow reports whether the short latency table shows a phase. The timeline's periods replace the phase "fault".
func hasRow(r run.Result, p run.Phase) bool {
	switch p.Name {
	case "warmup":
		return len(r.Phases) == 1
	case "fault":
		return len(r.Periods) == 0
	}
	return true
}

// downtimeNotes returns a note for each outage. Faults that overlap share theirs.
func downtimeNotes(r run.Result) (notes []string) {
	ids := map[run.Downtime][]string{}
	for _, p := range r.Periods {
		ids[p.Downtime] = append(ids[p.Downtime], p.ID)
	}

	for _, p := range r.Periods {
		sharing := ids[p.Downtime]
		if p.Downtime.Max == 0 || sharing[0] != p.ID {
			continue
		}
		name := namePeriod(p, entrySpans(r))
		if len(sharing) > 1 {
			name = abbreviateIDs(sharing, ", ") + " together"
		}
		notes = append(notes, withTimeouts(r, "downtime of "+name+": "+DescribeDowntime(p.Downtime)))
	}
	return notes
}

func withTimeouts(r run.Result, downtime string) string {
	return run.WithTimeouts(downtime, run.ChangedTimeouts(r.Target.Stores))
}

// TimeoutsNote qualifies the downtimes of a whole view with a result of [run.ChangedTimeouts], or returns "".
func TimeoutsNote(timeouts string) string { return withLabel("downtime was measured with ", timeouts) }

// hasOutageOfItsOwn reports whether the longest outage is longer than those of the timeline's entries.
func hasOutageOfItsOwn(r run.Result) bool {
	return r.LongestOutage != nil && !slices.ContainsFunc(r.Periods, func(p run.Period) bool {
		return p.Downtime.Max >= r.LongestOutage.Length()
	})
}

// DescribeOutage returns the length of an outage, which requests it concerns, and when it began.
func DescribeOutage(o run.Outage) string {
	return fmt.Sprintf("%s (%s) from %s%s", markBound(FormatDuration(o.Length()), o.AtLeast), o.Of,
		FormatRunTime(o.Start), withLabel(", in ", o.Phase))
}

// DescribeDowntime returns the length of an outage, and which requests it concerns.
func DescribeDowntime(d run.Downtime) string {
	text := markBound(FormatDuration(d.Max), d.AtLeast)
	if d.Repetitions > 1 {
		text = fmt.Sprintf("median %s, max %s, n=%d", FormatDuration(d.Median), text, d.Repetitions)
	}
	return text + " (" + d.Of + ")"
}

func describeNodeLoads(period string, loads *run.NodeLoads) string {
	var each []string
	for _, n := range loads.Nodes {
		each = append(each, fmt.Sprintf("%s %.0f%% %s", n.Node, 100*n.Share, FormatQuantile(n.Latency, n.Latency.P90)))
	}
	return fmt.Sprintf("share and p90 of %s in %s: %s", loads.Of, period, strings.Join(each, ", "))
}
