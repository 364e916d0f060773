package catalog

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/quantity"
)

// A SettingType is the type of a [Setting]'s value.
type SettingType int

// The types that a setting's value can have.
const (
	Count    SettingType = iota // an integer within the setting's range
	Duration                    // a duration within the setting's range, which is given in nanoseconds
	Percent                     // a percentage from 0% to 100%
	Word                        // one of the setting's allowed words
)

// A Setting is a field of a scenario's workload section that only some workloads have.
type Setting struct {
	Name, Doc string
	Type      SettingType
	Default   string // the default value, in the form that [Setting.Canonical] returns; "" if there is none
	// These are the inclusive bounds of a count or a duration.
	Min, Max int64
	// AllowedWords lists the valid values of a setting of type [Word].
	AllowedWords []string
}

// Canonical validates a value and returns the form in which a plan stores it.
func (s Setting) Canonical(text string) (string, error) {
	parse := quantity.ParseCount
	format := func(v int64) string { return strconv.FormatInt(v, 10) }
	switch s.Type {
	case Word:
		word := strings.NewReplacer("-", " ", "_", " ").Replace(strings.ToLower(text))
		if !slices.Contains(s.AllowedWords, word) {
			return "", fmt.Errorf("%q is not one of %s", text, strings.Join(s.AllowedWords, ", "))
		}
		return word, nil
	case Percent:
		v, err := quantity.ParsePercent(text)
		if err == nil && v > 100 {
			err = fmt.Errorf("%s is out of range (0%% to 100%%)", text)
		}
		return quantity.Percent(v), err
	case Duration:
		parse = func(t string) (int64, error) { d, err := quantity.ParseDuration(t); return int64(d), err }
		format = func(v int64) string { return quantity.Duration(time.Duration(v)) }
	case Count:
	}
	v, err := parse(text)
	if err == nil && (v < s.Min || v > s.Max) {
		err = fmt.Errorf("%s is out of range (%s to %s)", text, format(s.Min), format(s.Max))
	}
	return format(v), err
}

// Settings holds the validated values of a workload's settings, as a plan stores them. A missing setting reads as zero.
type Settings map[string]string

// Count returns the value of the named integer setting.
func (s Settings) Count(name string) int {
	v, _ := strconv.Atoi(s[name])
	return v
}

// Duration returns the value of the named duration setting.
func (s Settings) Duration(name string) time.Duration {
	v, _ := quantity.ParseDuration(s[name])
	return v
}

// Fraction returns the value of the named percentage setting as a fraction from 0 to 1.
func (s Settings) Fraction(name string) float64 {
	v, _ := quantity.ParsePercent(s[name])
	return v / 100
}

// WithDefaults returns all settings of the workload in canonical form. A setting that is missing or invalid in the map
// given gets its default, if it has one. WithDefaults returns nil if the workload has no settings.
func (w Workload) WithDefaults(given map[string]string) (all Settings) {
	for _, s := range w.Settings {
		if all == nil {
			all = Settings{}
		}
		if s.Default != "" {
			all[s.Name] = s.Default
		}
		if v, err := s.Canonical(given[s.Name]); err == nil {
			all[s.Name] = v
		}
	}
	return all
}
