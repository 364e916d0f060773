package serve

import (
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/report/html"
	"brownout/internal/run"
)

// maxListedSettings bounds the settings that name a run. The random plans of a hunt differ in hundreds.
const maxListedSettings = 6

// readSettings returns the values in a run's plan by their paths, or nil if the plan is unreadable.
func readSettings(fsys fs.FS) map[string]string {
	var p plan.Plan
	if run.ReadJSON(fsys, run.PlanFile, &p) != nil {
		return nil
	}

	settings := map[string]string{}
	for section, values := range map[string]any{
		"target":  p.Target,
		"network": p.Network,
		"load":    p.Load,
		"faults":  p.Faults,
		"actions": p.Actions,
		"fixes":   p.Fixes,
	} {
		run.Flatten(settings, section, values)
	}
	maps.DeleteFunc(settings, func(path, value string) bool {
		return value == "<nil>" || strings.HasSuffix(path, "seed") || strings.HasSuffix(path, ".line")
	})
	return settings
}

// scopeOf returns the list entry that a setting belongs to, such as "faults[0]", or "" for the whole plan. Runs that
// lack an entry, as a control does, differ only in the entry's kind.
func scopeOf(path string) string {
	entry, field, isInList := strings.Cut(path, "].")
	if !isInList || field == "kind" {
		return ""
	}
	return entry + "]"
}

// withDifferingSettings returns the summaries, each with the settings that not all runs of its scenario share.
func withDifferingSettings(runs []*cachedSummary) []html.Summary {
	type setting struct{ scenario, path, value string }
	type scope struct{ scenario, entry string }
	runsWith := map[setting]int{}
	runsIn := map[scope]int{}
	for _, r := range runs {
		entries := map[string]bool{}
		for path, value := range r.settings {
			runsWith[setting{r.Scenario, path, value}]++
			entries[scopeOf(path)] = true
		}
		for entry := range entries {
			runsIn[scope{r.Scenario, entry}]++
		}
	}

	summaries := []html.Summary{}
	for _, r := range runs {
		var differing []string
		for path, value := range r.settings {
			if runsWith[setting{r.Scenario, path, value}] < runsIn[scope{r.Scenario, scopeOf(path)}] {
				differing = append(differing, formatSetting(path, value))
			}
		}
		slices.Sort(differing)
		if more := len(differing) - maxListedSettings; more > 0 {
			differing = append(differing[:maxListedSettings], fmt.Sprintf("and %d more", more))
		}

		summary := r.Summary
		summary.Settings = differing
		summaries = append(summaries, summary)
	}
	return summaries
}

func formatSetting(path, value string) string {
	path = strings.Replace(path, ".params.", ".", 1)
	if name, isTime := strings.CutSuffix(path, "_ns"); isTime {
		if ns, err := strconv.ParseFloat(value, 64); err == nil {
			path, value = name, quantity.Duration(time.Duration(ns))
		}
	}
	return path + "=" + value
}
