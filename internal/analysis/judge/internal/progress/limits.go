package progress

import (
	"slices"
	"strings"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A sizeLimit is a setting that limits a store's data, and the error that the store's protocol reserves for it. Either
// alone explains nothing: a store with a limit may hang, and a hung store may reply with any words.
type sizeLimit struct{ setting, reply string }

var sizeLimits = []sizeLimit{
	{"maxmemory", "OOM command not allowed"}, // Redis and Valkey
	{"quota", "mvcc: database space exceeded"},
	{"max_file", "(10023)"}, // NATS
	{"max_file", "(10002)"},
	{"max_file", "(10047)"},
}

// ReachedLimit returns the name of the scenario's limit that an error reports, or "".
func ReachedLimit(rec *record.Record, errorText string) string {
	for _, limit := range sizeLimits {
		if strings.Contains(errorText, limit.reply) && mentionsSetting(rec.Plan.Target, limit.setting) {
			return limit.setting
		}
	}
	return ""
}

// mentionsSetting reports whether the settings, the command or the files of a replica name a setting.
func mentionsSetting(target plan.Target, setting string) bool {
	var texts []string
	for _, g := range target.NodeGroups() {
		node := target.Of(g)
		program := record.ValueOrZero(node.Program)
		texts = append(texts, program.Command...)
		for _, settings := range []map[string]string{node.Config, program.Files} {
			for name, value := range settings {
				texts = append(texts, name, value)
			}
		}
	}
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, setting) })
}

// CountRefusalsAtLimit returns the number of requests that the store refused at a limit of the scenario, and the name
// of that limit.
func CountRefusalsAtLimit(rec *record.Record) (count int, setting string) {
	isSet := func(limit sizeLimit) bool { return mentionsSetting(rec.Plan.Target, limit.setting) }
	if !slices.ContainsFunc(sizeLimits, isSet) {
		return 0, ""
	}

	add := func(o *history.Op) {
		if limit := ReachedLimit(rec, o.Error); limit != "" {
			count++
			setting = limit
		}
	}
	for o := range record.ConcatOps(rec.MeasuredOps.All(), rec.BackgroundOps.All()) {
		add(o)
	}
	for _, probe := range rec.History.SetAside.Probes {
		add(&probe)
	}
	return count, setting
}

// wasAtLimit reports whether the store refused most writes of a gap at a limit of the scenario.
func wasAtLimit(rec *record.Record, gap run.Progress) bool {
	atLimit := 0
	for o := range rec.OpsDuring(gap.Start, gap.End) {
		if isOfGap(gap, o) && o.Outcome != history.OK && ReachedLimit(rec, o.Error) != "" {
			atLimit++
		}
	}
	return 2*atLimit > gap.Tried
}
