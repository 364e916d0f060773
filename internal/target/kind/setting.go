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

// A Form says how a setting is written.
type Form int

// Forms of settings.
const (
	Count Form = iota // 8, 2k
	Word              // one of Words
	Time              // 20ms
	Bytes             // 64MiB
	Text              // anything
)

// A Setting is one field of target.config.
type Setting struct {
	Name, Doc   string
	Form        Form
	Words       []string
	Least, Most int64 // of a count, bytes, or ns of a time; both 0: any
	Default     string
}

// An Error is a value that a setting cannot have, with what would be right.
type Error struct{ Msg, Hint string }

func (e *Error) Error() string { return e.Msg }

// Canonical returns a setting's value as targets read it: a size is its bytes.
func (s Setting) Canonical(t string) (string, error) {
	switch s.Form {
	case Word:
		if !slices.Contains(s.Words, t) {
			return "", &Error{fmt.Sprintf("%q is none of %s", t, strings.Join(s.Words, ", ")), nearest.Hint(strings.ToLower(t), s.Words)}
		}
		return t, nil
	case Text:
		if strings.TrimSpace(t) == "" {
			return "", &Error{"the text is empty", "leave " + s.Name + " out"}
		}
		return t, nil
	case Time:
		v, err := quantity.ParseDuration(t)
		if err == nil && !s.within(int64(v)) {
			err = fmt.Errorf("%s is not in %s..%s", t, quantity.Duration(time.Duration(s.Least)), quantity.Duration(time.Duration(s.Most)))
		}
		return quantity.Duration(v), err
	case Count, Bytes:
	}
	v, err := s.number(t)
	if err == nil && !s.within(v) {
		err = fmt.Errorf("%s is not in %d..%d", t, s.Least, s.Most)
	}
	return strconv.FormatInt(v, 10), err
}

func (s Setting) within(v int64) bool {
	return s.Least == 0 && s.Most == 0 || v >= s.Least && v <= s.Most
}

// number parses a count, or a size, which is its bytes once it is canonical.
func (s Setting) number(t string) (int64, error) {
	if s.Form == Bytes {
		if v, err := strconv.ParseInt(t, 10, 64); err == nil {
			return v, nil
		}
		return quantity.ParseSize(t)
	}
	return quantity.ParseCount(t)
}

// Check says what is wrong with each of some settings.
func Check(known []Setting, config map[string]string, of string) (out []Mistake) {
	for _, name := range slices.Sorted(maps.Keys(config)) {
		s, ok := named(known, name)
		if !ok {
			out = append(out, Mistake{Setting: name, Msg: fmt.Sprintf("unknown setting %q of %s", name, of)})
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

// Duration is a setting that is a time; 0 if it is absent or none.
func Duration(config map[string]string, name string) time.Duration {
	v, err := quantity.ParseDuration(config[name])
	if err != nil {
		return 0
	}
	return v
}
