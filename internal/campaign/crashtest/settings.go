package crashtest

import (
	"maps"
	"slices"

	"brownout/internal/campaign/search"
	"brownout/internal/target"
)

// SettingsFor returns the settings with which a crashtest runs a built-in store: low thresholds for its snapshots and
// compactions and, if fastElections is set, short election timeouts. config holds the scenario's own settings. A group
// of settings is left out if config has one of them.
func SettingsFor(kind string, config map[string]string, fastElections bool) (settings []search.Setting) {
	def, _ := target.Lookup(kind)
	groups := []map[string]string{def.LowThresholds}
	if fastElections {
		groups = append(groups, def.FastElections)
	}
	for _, group := range groups {
		names := slices.Sorted(maps.Keys(group))
		if len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return config[name] != "" }) {
			continue
		}
		var overrides search.Setting
		for _, name := range names {
			overrides = append(overrides, "target.config."+name+"="+group[name])
		}
		settings = append(settings, overrides)
	}
	return settings
}
