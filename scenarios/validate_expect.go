package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"brownout/internal/analysis/expect"
	"brownout/internal/nearest"
	"brownout/internal/run"
	"brownout/internal/selector"
	"brownout/internal/workload/catalog"
)

// validateSentence says what is wrong with one sentence of expect in this scenario.
func (s *Scenario) validateSentence(path, text string) []problem {
	sentence, err := expect.Parse(text)
	if e, ok := err.(*expect.Error); ok {
		return []problem{{path: path, msg: e.Msg, hint: e.Hint, start: e.Start, width: e.Width}}
	}
	var out []problem
	within := func(word, msg, hint string, needs ...string) {
		at := strings.Index(strings.Map(asciiLower, text), word)
		width := len(word)
		if word == "" || at < 0 {
			at = 0
			width = 0
		}
		at = utf8.RuneCountInString(text[:at])
		out = append(out, problem{path: path, msg: msg, hint: hint, start: at, width: width, needs: needs})
	}
	if f := sentence.Fault(); f != "" && !s.Timeline.has(f) {
		within(f, fmt.Sprintf("there is no %s in this timeline", f), s.Timeline.entriesHint(f), entryPaths...)
	} else if sentence.NeedsFault() && f == "" && len(s.Timeline.entries()) == 0 && sentence.Period.Name == "" &&
		(sentence.Check != expect.Telemetry || sentence.Series.Stat == expect.CatchUp) {
		within("", "this expectation applies to the fault phase, but the timeline has no fault",
			s.Timeline.periodsHint(), entryPaths...)
	}
	s.validateCheckName(sentence, within)
	if sentence.Check == expect.Telemetry {
		s.validateSeries(sentence.Series, within)
	}
	if why := settled(sentence); why != "" && err == nil {
		within("", why, "")
	}
	if sentence.NeedsBaseline() && s.Timeline.Baseline == 0 {
		within("", "this expectation compares with the baseline, but timeline.baseline is 0s", "", "timeline.baseline")
	}
	if sentence.Period.Name == "fixed" && len(s.Timeline.Fixes) == 0 {
		within("fixed", "the timeline has no fixes", "", "timeline.fixes")
	}
	if sentence.Reference() == "fault" && len(s.Timeline.entries()) == 0 {
		within("", "this expectation compares with the fault phase, but the timeline has no fault", "",
			entryPaths...)
	}
	if sentence.Period.Name == "recovery" && s.Timeline.Recovery == 0 {
		within("recovery", "timeline.recovery is 0s", "", "timeline.recovery")
	}
	if sentence.Period.Name == "warmup" && s.Timeline.Warmup == 0 {
		within("warmup", "timeline.warmup is 0s", "", "timeline.warmup")
	}
	if (sentence.Metric.Name == "time_to_recover" || sentence.Check == expect.Recovery) && s.Timeline.Recovery == 0 {
		within("", "timeline.recovery is 0s, so recovery cannot be measured", "", "timeline.recovery")
	}
	if op := sentence.Metric.Op; op != "" && op != "all" && s.Workload.Tool == nil && !s.measures(op) {
		within("("+op, fmt.Sprintf("the workload has no %s", op), "", "workload.mix", "timeline.load")
	}
	if shard := sentence.Metric.Shard; shard != "" {
		if err := s.Target.extent().CheckShard(shard); err != nil {
			p := problemAt("", err)
			within("shard "+shard, p.msg, p.hint, "target.config.shards")
		}
	}
	if err := s.Target.extent().CheckNode(sentence.At); err != nil {
		within(sentence.At, err.Error(), "", "target.nodes")
	}
	return out
}

// validateCheckName reports a check that this scenario does not have.
func (s *Scenario) validateCheckName(sentence expect.Sentence, within func(word, msg, hint string, needs ...string)) {
	workload := cmp.Or(s.Workload.Kind, catalog.Default)
	names, known := expect.ChecksOf[workload]
	if s.Workload.Tool != nil {
		names = nil
		known = sentence.Check == expect.Named // the others are among the problems of the tool
	}
	for _, c := range s.checks() {
		names = append(slices.Clip(names), strings.ToLower(c.Name))
	}
	if name := sentence.CheckName(workload); known && name != "" && !slices.Contains(names, name) {
		hint := "remove this expectation"
		if names != nil {
			hint += ", or name one of: " + strings.Join(names, ", ")
		}
		within(name, fmt.Sprintf("this scenario has no check %q", name), hint, "workload.kind", "checks")
	}
}

// validateSeries reports a series or nodes that this scenario's telemetry cannot have.
func (s *Scenario) validateSeries(series expect.Series, within func(word, msg, hint string, needs ...string)) {
	if series.Source == run.PrometheusSource && !s.Target.planned().Scrapes() {
		name, _, _ := strings.Cut(strings.ToLower(series.Text), "{")
		within(name, fmt.Sprintf("unknown series %q", name), cmp.Or(nearest.Hint(name, expect.SeriesNames()),
			"for a Prometheus series, set target.metrics"), "target")
	}
	if series.Stat == expect.CatchUp && s.Timeline.Recovery == 0 && s.Timeline.Repeat == nil {
		within("", "timeline.recovery is 0s, so catching up cannot be measured", "", "timeline.recovery")
	}
	if series.Nodes == "" || series.Nodes == "host" {
		return
	}
	nodes := selector.Parse(series.Nodes)
	if err := nodes.Check(s.extent(), selector.Client); err != nil {
		p := problemAt("", err)
		within(series.Nodes, p.msg, p.hint, inExtent...)
		return
	}
	for _, w := range nodes.Words {
		if w.Kind == selector.Drawn || w.Name == selector.OneFollower || w.Of != "" {
			within(w.Text, w.Text+" cannot select telemetry", "write nodes, a group, leader or followers")
		}
	}
}

// asciiLower folds only ASCII letters, which keeps byte offsets.
func asciiLower(r rune) rune {
	if r < utf8.RuneSelf {
		return unicode.ToLower(r)
	}
	return r
}

// periodsHint names the periods of a timeline without faults that an expectation can be about.
func (t Timeline) periodsHint() string {
	var periods []string
	if t.Baseline > 0 {
		periods = append(periods, "in baseline")
	}
	if t.Recovery > 0 {
		periods = append(periods, "in recovery")
	}
	return "write " + strings.TrimPrefix(strings.Join(periods, ", ")+" or in run", " or ")
}

// settled says why a comparison has one outcome, whatever is measured; "" if it has not.
func settled(s expect.Sentence) string {
	l := s.Limit
	if s.Check != expect.Compare {
		return ""
	}
	none := l.Value == 0 && l.Time == 0 && l.Ratio.Value == 0
	switch {
	case l.Form == expect.Ratio && l.Of == "" && s.Period == expect.Period{Place: expect.InPhase, Name: "baseline"}:
		return "this expectation compares the baseline with itself"
	case l.Of == "fault" && s.Period == expect.Period{}:
		return "this expectation compares the fault phase with itself"
	case none && s.Cmp == "<":
		return "always false: no value is less than " + l.String()
	case none && s.Cmp == ">=":
		return "always true: every value is " + l.String() + " or more"
	case l.Form == expect.Percent && (l.Value > 100 || l.Value == 100 && s.Cmp == ">"):
		return "a share cannot exceed 100%"
	case l.Form == expect.Percent && l.Value == 100 && s.Cmp == "<=":
		return "always true: every share is 100% or less"
	}
	return ""
}

// has reports whether an entry has this id, kind or name.
func (t Timeline) has(word string) bool {
	return slices.ContainsFunc(t.entries(), func(e timelineEntry) bool {
		return word == e.id || word == e.kind || word == e.name
	})
}

// entriesHint suggests a period in place of a word that the timeline does not have.
func (t Timeline) entriesHint(word string) string {
	var listed, names []string
	for _, e := range t.entries() {
		listed = append(listed, e.id+" "+cmp.Or(e.name, e.kind))
		if e.name != "" {
			names = append(names, e.name)
		}
	}
	if hint := nearest.Hint(word, append(names, expect.Phases()...)); hint != "" && !expect.Reserved(word) {
		return hint
	}
	if listed == nil {
		return "the timeline has no faults"
	}
	return "the timeline has " + strings.Join(listed, ", ")
}

func (s *Scenario) faultHint() string {
	var words []string
	for i, f := range s.Timeline.Faults {
		words = append(words, faultID(i)+" "+f.Kind)
	}
	if words == nil {
		return "the timeline has no faults"
	}
	return "the timeline has " + strings.Join(words, ", ")
}

// faultID is the name of the fault at an index.
func faultID(i int) string { return "f" + strconv.Itoa(i+1) }
