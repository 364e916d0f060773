package spec

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"brownout/internal/quantity"
	"brownout/scenarios/internal/yamldoc"
)

// A foreignField is a field of another tool that brownout expresses in a different way, so that renaming it does not
// help.
type foreignField struct {
	keys []string // the field's names, in lower case and without hyphens and underscores
	// sibling, if set, restricts the row to mappings that accept a field of this name.
	sibling string
	advice  string // what to write instead; the hint if no correction works
	// translate, if set, returns corrections for the entry e of the mapping n. from is the location of e.
	translate func(n *yamldoc.Node, e yamldoc.Entry, from KeyLocation) []Correction
}

var foreignFields = []foreignField{
	{
		keys: []string{"stages"}, translate: translateStages,
		advice: UseTimelineHint + "[{at: 0s, for: 10s, rate: 10x, profile: {ramp: 5s}}]",
	},
	{
		keys: []string{"timeunit"}, translate: translateTimeUnit,
		advice: "a rate includes its unit of time: write rate: 200/s",
	},
	{
		keys: []string{"executor"},
		advice: "write workload.load: {rate: 200/s} for a constant arrival rate, or " +
			"workload.load: {closed: true, clients: 10} for a constant number of users",
	},
	{
		keys: []string{"cron", "schedule", "scheduler", "interval", "nemesisinterval"}, translate: translateSchedule,
		advice: "to repeat the faults, write timeline.repeat: {for: 1m, every: 20s}",
	},
	{
		keys: []string{"timelimit", "duration", "maxduration", "iterations"},
		advice: "a run lasts as long as its timeline: set timeline.baseline and timeline.recovery, or repeat the " +
			"faults with timeline.repeat: 1m",
	},
	{
		keys: []string{"direction", "stream", "bidirectional"}, sibling: "from",
		advice: "the fields from and to set the direction; for both directions, add a second fault that swaps them",
	},
	{
		keys: []string{"signal"}, sibling: "on", translate: translateSignal,
		advice: "the fault determines the signal: write process.kill, process.term or process.pause",
	},
	{
		keys:   []string{"namespace", "namespaces", "labelselectors", "labels", "containernames", "dev", "interface"},
		advice: "brownout starts the nodes itself: select them by name or role, such as n1 or leader",
	},
}

// findForeignField returns the row of [foreignFields] for a key that s does not accept, or the zero value.
func (s *Spec) findForeignField(key string) foreignField {
	key = strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(key))
	for _, f := range foreignFields {
		if slices.Contains(f.keys, key) && (f.sibling == "" || s.FindField(f.sibling) != nil) {
			return f
		}
	}
	return foreignField{}
}

func ScalarEntry(key, text string) yamldoc.Entry {
	return yamldoc.Entry{Key: key, Value: ScalarNode(text)}
}

// translateStages turns the stages of k6 into consecutive entries of timeline.load.
func translateStages(_ *yamldoc.Node, e yamldoc.Entry, from KeyLocation) []Correction {
	entries := &yamldoc.Node{Kind: yamldoc.List}
	var start time.Duration
	for _, stage := range e.Value.Items {
		duration, target := ValueOfKey(stage, "duration"), ValueOfKey(stage, "target")
		if duration == nil || target == nil || len(stage.Keys) > 2 {
			return nil
		}
		length, err := quantity.ParseDuration(duration.Text)
		if err != nil {
			return nil
		}
		entries.Items = append(entries.Items, MappingNode(
			ScalarEntry("at", quantity.Duration(start)),
			ScalarEntry("for", quantity.Duration(length)),
			ScalarEntry("rate", strings.TrimSuffix(target.Text, "/s")+"/s"),
		))
		start += length
	}
	if entries.Items == nil {
		return nil
	}
	return []Correction{{
		note: "each stage becomes an entry of timeline.load that holds its target as a request rate; to rise " +
			"gradually from the workload's rate, add profile: {ramp: 5s}",
		RemoveAt: from, AddAt: KeyLocation{"timeline", "load"}, Value: entries,
	}}
}

// translateTimeUnit merges the time unit of k6 into the rate next to it.
func translateTimeUnit(n *yamldoc.Node, e yamldoc.Entry, from KeyLocation) []Correction {
	rate := ValueOfKey(n, "rate")
	period, err := quantity.ParseDuration(e.Value.Text)
	if rate == nil || err != nil || period <= 0 {
		return nil
	}
	count, err := quantity.ParseCount(rate.Text)
	if err != nil {
		return nil
	}
	text := quantity.PerSecond(float64(count) / period.Seconds())
	return []Correction{{
		Hint: "write rate: " + text, RemoveAt: from,
		AddAt: KeyLocation{Parent: JoinPath(from.Parent, "rate")}, Value: ScalarNode(text),
	}}
}

// translateSchedule turns an interval, such as "@every 10s" in Chaos Mesh, into timeline.repeat.
func translateSchedule(_ *yamldoc.Node, e yamldoc.Entry, from KeyLocation) []Correction {
	text := cmp.Or(ValueOfKey(e.Value, "cron"), e.Value).Text
	interval, err := quantity.ParseDuration(strings.TrimPrefix(text, "@every "))
	if err != nil || len(e.Value.Keys) > 1 {
		return nil
	}
	const exampleRepetitions = 6
	return []Correction{{
		note: "timeline.repeat repeats all faults; choose your own value for its total time", Example: "for",
		RemoveAt: from, AddAt: KeyLocation{"timeline", "repeat"},
		Value: MappingNode(
			ScalarEntry("for", quantity.Duration(exampleRepetitions*interval)),
			ScalarEntry("every", quantity.Duration(interval)),
		),
	}}
}

// translateSignal replaces a fault that has a signal by the fault that sends this signal.
func translateSignal(n *yamldoc.Node, e yamldoc.Entry, from KeyLocation) []Correction {
	kind := faultSynonyms["sig"+strings.TrimPrefix(strings.ToLower(e.Value.Text), "sig")]
	if kind == "" {
		return nil
	}
	params := slices.DeleteFunc(slices.Clone(n.Keys), func(other yamldoc.Entry) bool { return other.Key == e.Key })
	entry := entryPath(from.Parent)
	return []Correction{{
		note:     "the fault for this signal is " + kind,
		RemoveAt: KeyLocation{entry, LastFieldName(from.Parent)}, AddAt: KeyLocation{entry, kind},
		Value: MappingNode(params...),
	}}
}

// correctionsOfNetem returns the correction that turns the arguments of tc, as in netem: delay 100ms, into a network
// fault.
func (s *Spec) correctionsOfNetem(e yamldoc.Entry, from KeyLocation) []Correction {
	if e.Key != "netem" && e.Key != "tc" {
		return nil
	}
	words := strings.Fields(e.Value.Text)
	for i, word := range words {
		if kind := "net." + word; s.FindField(kind) != nil {
			return []Correction{{
				Hint: "write " + kind + ": {...}", Name: kind, RemoveAt: from,
				AddAt: KeyLocation{from.Parent, kind}, Value: ScalarNode(strings.Join(words[i+1:], " ")),
			}}
		}
	}
	return nil
}

// UseTimelineHint begins the advice for a field that tries to change the load over time. An example follows it.
const UseTimelineHint = "a load that changes belongs in the timeline: write timeline.load: "
