package kind

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/nearest"
	"brownout/internal/quantity"
)

// A ValueType is the type of a setting's value.
type ValueType int

// The types that a setting's value can have.
const (
	Count ValueType = iota // an integer, such as 8 or 2k
	Enum                   // one of the values in [Setting.Choices]
	Time                   // a duration, such as 20ms
	Bytes                  // a size, such as 64MiB
	Text                   // any text that is not blank
)

// A Setting is one field of target.config.
type Setting struct {
	Name, Doc string
	Type      ValueType
	Choices   []string
	// Min and Max bound the value, as a count, a size in bytes or a duration in nanoseconds. The value is unbounded if
	// both are 0.
	Min, Max int64
	Default  string
}

// An Error describes an invalid value of a setting, with a hint on how to correct it.
type Error struct {
	Msg, Hint  string
	Suggestion nearest.Suggestion // the similar valid values that Hint proposes, if any
}

func (e *Error) Error() string { return e.Msg }

// Canonical validates the value t and returns it in the form that targets read. For example, a size becomes a number of
// bytes.
func (s Setting) Canonical(t string) (string, error) {
	switch s.Type {
	case Enum:
		if !slices.Contains(s.Choices, t) {
			similar := nearest.Suggest(t, s.Choices)
			msg := fmt.Sprintf("%q is not one of %s", t, strings.Join(s.Choices, ", "))
			return "", &Error{msg, similar.Hint(), similar}
		}
		return t, nil
	case Text:
		if strings.TrimSpace(t) == "" {
			return "", &Error{Msg: "the value is empty", Hint: "leave " + s.Name + " out"}
		}
		return t, nil
	case Time:
		v, err := quantity.ParseDuration(t)
		if err == nil && !s.inRange(int64(v)) {
			err = fmt.Errorf("%s is not in %s..%s", t, quantity.Duration(time.Duration(s.Min)),
				quantity.Duration(time.Duration(s.Max)))
		}
		return quantity.Duration(v), err
	case Count, Bytes:
	}
	v, err := s.parseNumber(t)
	if err == nil && !s.inRange(v) {
		err = fmt.Errorf("%s is not in %d..%d", t, s.Min, s.Max)
	}
	return strconv.FormatInt(v, 10), err
}

func (s Setting) inRange(v int64) bool {
	return (s.Min == 0 && s.Max == 0) || (v >= s.Min && v <= s.Max)
}

// parseNumber parses a count or a size. A size may be a bare number of bytes, which is its canonical form.
func (s Setting) parseNumber(t string) (int64, error) {
	if s.Type == Bytes {
		if v, err := strconv.ParseInt(t, 10, 64); err == nil {
			return v, nil
		}
		return quantity.ParseSize(t)
	}
	return quantity.ParseCount(t)
}

// CheckSettings validates each setting of config individually. targetName is used in error messages.
func CheckSettings(known []Setting, config map[string]string, targetName string) (out []SettingError) {
	for _, name := range slices.Sorted(maps.Keys(config)) {
		s, ok := findSetting(known, name)
		if !ok {
			out = append(out, SettingError{
				Setting: name,
				Msg:     fmt.Sprintf("unknown setting %q of %s", name, targetName),
			})
			continue
		}
		if _, err := s.Canonical(config[name]); err != nil {
			m := SettingError{Setting: name, Msg: err.Error()}
			if e, ok := err.(*Error); ok {
				m.Hint = e.Hint
			}
			out = append(out, m)
		}
	}
	return out
}

// DurationSetting returns a setting as a duration, or 0 if it is absent or invalid.
func DurationSetting(config map[string]string, name string) time.Duration {
	v, err := quantity.ParseDuration(config[name])
	if err != nil {
		return 0
	}
	return v
}
