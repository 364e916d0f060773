package scenarios

import (
	"math"
	"slices"
	"strings"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/target"
	"brownout/internal/target/kind"
)

// settingSpec returns a spec that decodes one setting of a target, such as a field of target.config. store receives the
// value in its canonical form.
func settingSpec(s kind.Setting, store func(string)) *spec {
	l := &scalarSpec{example: s.Default, set: func(t string) error {
		v, err := s.Canonical(t)
		if e, ok := err.(*kind.Error); ok {
			return problem{msg: e.Msg, hint: e.Hint, suggestion: newSpellingSuggestion(e.Suggestion)}
		}
		if err == nil {
			store(v)
		}
		return err
	}}
	switch s.Type {
	case kind.Enum:
		l.enum = s.Choices
		l.isBool = slices.Equal(s.Choices, []string{"true", "false"})
	case kind.Time:
		l.pattern = durationPattern
	case kind.Bytes:
		l.pattern = sizePattern
		l.normalize = quantity.AsSize
		l.isNumber = true
		l.maxValue = math.MaxInt64
	case kind.Count:
		l.isNumber = true
		l.minValue = s.Min
		l.maxValue = s.Max
		l.pattern = countPattern
	case kind.Text:
		// The value is either a word or a duration, and the target parses it itself.
		if _, err := time.ParseDuration(s.Default); err == nil {
			l.normalize = func(t string) string { return strings.ToLower(normalizeDurations(t)) }
		}
	}
	doc := s.Doc
	if s.Default != "" {
		doc += " (default " + s.Default + ")"
	}
	return &spec{doc: doc, scalar: l}
}

// settingFields returns one field for each of a target's settings. store is called for each setting in the file.
func settingFields(settings []kind.Setting, store func(name, value string)) (fields []field) {
	for _, s := range settings {
		fields = append(fields, field{s.Name, false, settingSpec(s, func(v string) { store(s.Name, v) })})
	}
	return fields
}

// allTargetSettings returns the settings of all target kinds as YAML fields. The JSON schema and --set overrides use
// these fields, because they do not know the target's kind.
func allTargetSettings(settingsOf func(kind.Kind) []kind.Setting, store func(name, value string)) (fields []field) {
	for _, k := range target.Defs {
		for _, f := range settingFields(settingsOf(k.Kind), store) {
			f.spec.doc = "for " + k.Name + ", " + f.spec.doc
			if i := slices.IndexFunc(fields, func(o field) bool { return o.name == f.name }); i >= 0 {
				fields[i].spec.extraSchemaForms = append(fields[i].spec.extraSchemaForms, f.spec)
				continue
			}
			fields = append(fields, f)
		}
	}
	return fields
}

// configSettings returns the settings that target.config may have for the kind k.
func configSettings(k kind.Kind) []kind.Setting { return k.Settings }

// cacheSettings returns the settings that target.downstream may have for the kind k.
func cacheSettings(k kind.Kind) []kind.Setting { return k.CacheSettings }

// validateConfig validates the settings of a target, individually and in combination.
func validateConfig(k kind.Kind, config map[string]string) (out []problem) {
	mistakes := kind.CheckSettings(k.Settings, config, k.Name)
	if k.Check != nil {
		mistakes = append(mistakes, k.Check(config)...)
	}
	return mistakesToProblems("target.config.", mistakes)
}

// mistakesToProblems converts the errors that package kind finds in a target's settings to problems. The path of each
// problem is path followed by the setting's name.
func mistakesToProblems(path string, mistakes []kind.SettingError) (out []problem) {
	for _, m := range mistakes {
		out = append(out, problem{path: path + m.Setting, msg: m.Msg, hint: m.Hint})
	}
	return out
}
