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

// A Form is the type of a setting's value.
type Form int

// The types that a setting's value can have.
const (
	Count Form = iota // an integer, such as 8 or 2k
	Word              // one of the values in [Setting.Words]
	Time              // a duration, such as 20ms
	Bytes             // a size, such as 64MiB
	Text              // any text that is not blank
)

// A Setting is one field of target.config.
type Setting struct {
	Name, Doc string
	Form      Form
	Words     []string
	// These fields are the minimum and the maximum value, as a count, a size in bytes or a duration in nanoseconds. The
	// value is unbounded if both are 0.
	Least, Most int64
	Default     string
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
	switch s.Form {
	case Word:
		if !slices.Contains(s.Words, t) {
			similar := nearest.Suggest(t, s.Words)
			msg := fmt.Sprintf("%q is not one of %s", t, strings.Join(s.Words, ", "))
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
			err = fmt.Errorf("%s is not in %s..%s", t, quantity.Duration(time.Duration(s.Least)),
				quantity.Duration(time.Duration(s.Most)))
		}
		return quantity.Duration(v), err
	case Count, Bytes:
	}
	v, err := s.parseNumber(t)
	if err == nil && !s.inRange(v) {
		err = fmt.Errorf("%s is not in %d..%d", t, s.Least, s.Most)
	}
	return strconv.FormatInt(v, 10), err
}

func (s Setting) inRange(v int64) bool {
	return (s.Least == 0 && s.Most == 0) || (v >= s.Least && v <= s.Most)
}

// parseNumber parses a count or a size. A size may be a bare number of bytes, which is its canonical form.
func (s Setting) parseNumber(t string) (int64, error) {
	if s.Form == Bytes {
		if v, err := strconv.ParseInt(t, 10, 64); err == nil {
			return v, nil
		}
		return quantity.ParseSize(t)
	}
	return quantity.ParseCount(t)
}

// Check validates each setting of config individually. targetName is used in error messages.
func Check(known []Setting, config map[string]string, targetName string) (out []Mistake) {
	for _, name := range slices.Sorted(maps.Keys(config)) {
		s, ok := findSetting(known, name)
		if !ok {
			out = append(out, Mistake{Setting: name, Msg: fmt.Sprintf("unknown setting %q of %s", name, targetName)})
			continue
		}
		if _, err := s.Canonical(config[name]); err != nil {
			m := Mistake{Setting: name, Msg: err.Error()}
			if e, ok := err.(*Error); ok {
				m.Hint = e.Hint
			}
			out = append(out, m)
		}
	}
	return out
}

// Duration returns a setting as a duration, or 0 if it is absent or invalid.
func Duration(config map[string]string, name string) time.Duration {
	v, err := quantity.ParseDuration(config[name])
	if err != nil {
		return 0
	}
	return v
}
