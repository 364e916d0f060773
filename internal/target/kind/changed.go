package kind

import (
	"slices"
	"strconv"
	"strings"
	"unicode"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// ChangedSettings returns the settings that differ from the store's own defaults, if a scenario has the given config.
func (k Kind) ChangedSettings(config map[string]string, nodes int) (changed []run.ChangedSetting) {
	effective := k.WithDefaults(config)
	if k.Overrides != nil {
		changed = k.Overrides(effective, nodes)
	}
	changed = slices.DeleteFunc(changed, func(c run.ChangedSetting) bool { return k.setsInFreeText(config, c.Name) })

	defaults := k.WithDefaults(nil)
	for _, s := range k.Settings {
		if i := slices.IndexFunc(changed, func(c run.ChangedSetting) bool { return c.Name == s.Name }); i >= 0 {
			changed[i].ByScenario = config[s.Name] != ""
			continue
		}
		if s.Name == "version" || effective[s.Name] == defaults[s.Name] {
			continue
		}
		changed = append(changed, run.ChangedSetting{
			Name: s.Name, Value: s.format(effective[s.Name]), Default: s.format(defaults[s.Name]), ByScenario: true,
		})
	}

	return slices.DeleteFunc(changed, func(c run.ChangedSetting) bool { return c.Value == c.Default })
}

// setsInFreeText reports whether the scenario's own flags or configuration lines name one of the store's settings. They
// come after brownout's, so the store uses them.
func (k Kind) setsInFreeText(config map[string]string, name string) bool {
	isSeparator := func(r rune) bool { return r == '=' || unicode.IsSpace(r) }
	for _, s := range k.Settings {
		for line := range strings.Lines(config[s.Name]) {
			line, _, _ = strings.Cut(line, "#")
			if s.Type == Text && slices.Contains(strings.FieldsFunc(line, isSeparator), name) {
				return true
			}
		}
	}
	return false
}

// format returns a canonical value as a scenario would write it.
func (s Setting) format(value string) string {
	if size, err := strconv.ParseInt(value, 10, 64); err == nil && s.Type == Bytes {
		return quantity.Size(size)
	}
	return value
}

// ProcsOverride describes the setting "procs" of a Go program, for [Kind.Overrides]; see [Installed.GoEnv].
func ProcsOverride(config map[string]string, nodes int) run.ChangedSetting {
	procs := run.ChangedSetting{Name: "procs", Value: config["procs"], Default: "all CPUs"}
	switch {
	case procs.Value == "0" && nodes == 1:
		procs.Value = procs.Default
	case procs.Value == "0":
		procs.Value = "the node's share of the CPUs"
	}
	return procs
}
