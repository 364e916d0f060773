package spec

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/quantity"
	"brownout/scenarios/internal/yamldoc"
)

// Text returns a spec that stores a non-empty string unchanged in v. If allowed is not empty, the string must be
// one of its elements.
func Text(doc, example string, v *string, allowed ...string) *Spec {
	return &Spec{Doc: doc, Scalar: &Scalar{Example: example, Enum: allowed, Set: func(s string) error {
		if s == "" {
			return errors.New("the value is empty")
		}
		*v = s
		return nil
	}}}
}

// LazyText returns a spec that decodes a string. It calls dest only when the file sets the value, so dest may
// create the struct that holds the string.
func LazyText(doc, example string, dest func() *string) *Spec {
	return &Spec{Doc: doc, Scalar: &Scalar{Example: example, Set: func(t string) error { *dest() = t; return nil }}}
}

// WithLowerCasing changes the scalar spec sp so that it converts its value to lower case, and returns sp.
func WithLowerCasing(sp *Spec) *Spec {
	sp.Scalar.Normalize = strings.ToLower
	return sp
}

// Parsed returns a spec that converts a scalar with parse and stores the result in v. pattern is the regular
// expression for the JSON schema.
func Parsed[T any](doc, example, pattern string, v *T, parse func(string) (T, error)) *Spec {
	return &Spec{Doc: doc, Scalar: &Scalar{Example: example, Pattern: pattern, Set: func(s string) error {
		got, err := parse(s)
		if err == nil {
			*v = got
		}
		return err
	}}}
}

// Size returns a spec that converts a size such as 4KiB to bytes with parse, and stores the result in v.
func Size(doc, example string, v *int64, parse func(string) (int64, error)) *Spec {
	sp := Parsed(doc, example, SizePattern, v, parse)
	sp.Scalar.Normalize = quantity.AsSize
	return sp
}

// Duration returns a spec that parses a duration such as 2s and stores it in v.
func Duration(doc, example string, v *time.Duration) *Spec {
	return Parsed(doc, example, DurationPattern, v, quantity.ParseDuration)
}

// Int returns a spec that parses an integer in the range [lo, hi] and passes it to set. format is the format string
// for the value in an out-of-range error, such as "%d nodes".
func Int(doc, example, format string, lo, hi int64, set func(int)) *Spec {
	l := &Scalar{Example: example, IsNumber: true, Pattern: CountPattern, MinValue: lo, MaxValue: hi}
	l.Set = func(s string) error {
		v, err := strconv.ParseInt(s, 10, 64)
		if err != nil {
			v, err = quantity.ParseCount(s)
		}
		switch {
		case err != nil:
			return fmt.Errorf("%q is not an integer, such as %s", s, example)
		case v < lo || v > hi:
			return fmt.Errorf("%s is out of range (%d to %d)", fmt.Sprintf(format, v), lo, hi)
		}
		set(int(v))
		return nil
	}
	return &Spec{Doc: doc, Scalar: l}
}

// Bool returns a spec that parses a boolean and passes it to set.
func Bool(doc string, set func(bool)) *Spec {
	return &Spec{
		Doc: doc,
		Scalar: &Scalar{Example: "true", Enum: []string{"true", "false"}, IsBool: true, Set: func(t string) error {
			set(t == "true")
			return nil
		}},
	}
}

// Spread returns a spec that parses a duration with an optional spread, such as 5s ± 2s, and passes it to set.
func Spread(doc, example string, set func(quantity.Spread) error) *Spec {
	return &Spec{
		Doc: doc,
		Scalar: &Scalar{Example: example, Pattern: DelayWithJitterPattern, Set: func(t string) error {
			s, err := quantity.ParseSpread(t)
			if err != nil {
				return err
			}
			return set(s)
		}},
	}
}

// fixedQuantityPatterns lists the schema's patterns of the quantities that take no spread.
var fixedQuantityPatterns = []string{
	DurationPattern, SizePattern, BitRatePattern, PercentPattern, CPUAmountPattern, RatePattern, CountPattern,
}

// rejectSpread returns an error if text has a spread, as in 5s ± 2s, and the field takes only a fixed quantity.
func (s *Scalar) rejectSpread(text string) error {
	mean, _, hasSpread := quantity.CutSpread(text)
	mean = strings.TrimSpace(mean)
	// A field's pattern may add alternatives, such as never, to the pattern of its type.
	isFieldType := func(pattern string) bool { return strings.HasPrefix(s.Pattern, pattern) }
	if !hasSpread || mean == "" || !slices.ContainsFunc(fixedQuantityPatterns, isFieldType) {
		return nil
	}
	return &HintedError{fmt.Sprintf("%s has a random spread, but this field takes a fixed value", text), "write " +
		mean}
}

// StringList returns a spec that decodes a list of strings. The decoded list replaces any list that a node group
// has inherited from the target.
func StringList(doc, example string, dest func() *[]string) *Spec {
	return &Spec{
		Doc: doc, MaxItems: 1000, BeforeDecode: func(*yamldoc.Node) { *dest() = nil },
		ItemSpec: func(int) *Spec {
			return &Spec{Doc: "list item", Scalar: &Scalar{Example: example, Set: func(t string) error {
				*dest() = append(*dest(), t)
				return nil
			}}}
		},
	}
}

// StringOrList returns a spec that decodes a list of strings, and also accepts a single string.
func StringOrList(doc, example string, dest func() *[]string) *Spec {
	sp := StringList(doc, example, dest)
	sp.Scalar = &Scalar{Example: example, Set: func(t string) error { *dest() = []string{t}; return nil }}
	return sp
}

// StringMap returns a spec that decodes a mapping from user-chosen names to strings.
func StringMap(doc string, dest func() *map[string]string) *Spec {
	return &Spec{Doc: doc, SpecForKey: func(name string) *Spec {
		return &Spec{Doc: "value", Scalar: &Scalar{Example: "text", Set: func(t string) error {
			if *dest() == nil {
				*dest() = map[string]string{}
			}
			(*dest())[name] = t
			return nil
		}}}
	}}
}
