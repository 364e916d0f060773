package scenarios

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/selector"
	"brownout/scenarios/internal/spec"
)

// parseParam parses the value t of a fault parameter. It does not check the parameter's minimum and maximum;
// checkBounds does that.
func parseParam(p plan.Param, t string) (any, error) {
	switch p.Type {
	case plan.Duration:
		v, err := quantity.ParseDuration(t)
		return int64(v), err
	case plan.Percent:
		return toAny(quantity.ParsePercent(t))
	case plan.BitRate:
		return toAny(quantity.ParseBitRate(t))
	case plan.ByteSize:
		return toAny(quantity.ParseSize(t))
	case plan.Count:
		return toAny(quantity.ParseCount(t))
	case plan.ByteRate:
		return toAny(quantity.ParseByteRate(t))
	case plan.CPUs:
		_, err := plan.ParseCPUs(t)
		return t, err
	case plan.Flag:
		return t == "true", nil
	case plan.Links:
		cuts, err := selector.ParseCuts(t)
		return cuts.String(), err
	}
	return t, nil
}

// toAny converts the first result of a typed parse function to any.
func toAny[T any](v T, err error) (any, error) { return v, err }

// checkBounds returns an error if v is outside the bounds of the parameter p.
func checkBounds(p plan.Param, v any) error {
	if p.Type == plan.CPUs {
		_, err := plan.ParseCPUs(fmt.Sprint(v))
		return err
	}
	if p.Type == plan.Ports {
		_, err := plan.ParsePorts(fmt.Sprint(v))
		return err
	}
	if p.Type == plan.Rates {
		return checkRateBounds(p, fmt.Sprint(v))
	}
	number := plan.Params{"v": v}.Float("v")
	if p.Type == plan.Durations {
		all, err := plan.ParseDurations(fmt.Sprint(v))
		if err != nil {
			return err
		}
		// The bounds apply to the longest delay, which is also the value that the error message prints.
		longest := slices.Max(all)
		p.Type = plan.Duration
		v = int64(longest)
		number = float64(longest)
	}
	for _, b := range []struct {
		text       string
		exceeds    func(bound float64) bool
		comparison string
	}{
		{p.Min, func(b float64) bool { return number < b }, "less than"},
		{p.Max, func(b float64) bool { return number > b }, "more than"},
	} {
		if b.text == "" {
			continue
		}
		bound, err := parseParam(p, b.text)
		if err != nil {
			return fmt.Errorf("bound of %s: %w", p.Name, err)
		}
		if b.exceeds(plan.Params{"v": bound}.Float("v")) {
			err := fmt.Errorf("%s is %s %s", formatParam(p, v), b.comparison, b.text)
			if p.Min != "" && p.Max != "" {
				err = fmt.Errorf("%w; the range is %s to %s", err, p.Min, p.Max)
			}
			return err
		}
	}
	return nil
}

// formatParam formats the parsed value v of the fault parameter p in the syntax of a scenario file.
func formatParam(p plan.Param, v any) string {
	number := plan.Params{"v": v}.Float("v")
	switch p.Type {
	case plan.Duration:
		return quantity.Duration(plan.Params{"v_ns": v}.Duration("v"))
	case plan.Percent:
		return quantity.Percent(number)
	case plan.BitRate:
		return quantity.BitRate(int64(number))
	case plan.ByteSize:
		return quantity.Size(int64(number))
	case plan.ByteRate:
		return quantity.ByteRate(int64(number))
	}
	return fmt.Sprint(v)
}

// paramExample returns an example value for a parameter.
func paramExample(p plan.Param) string {
	switch {
	case p.Default != "":
		return p.Default
	case p.Name == "function":
		return "(*Server).Put"
	case p.Name == "restart":
		return "3s"
	case p.Type == plan.Duration && (p.Name == "every" || p.Name == "down" || p.Name == "idle"):
		return "1s"
	case p.Type == plan.Duration:
		return "20ms"
	case p.Type == plan.Percent:
		return "30%"
	case p.Type == plan.BitRate:
		return "10Mbit/s"
	case p.Type == plan.ByteSize && p.Name == "limit":
		// This is a memory limit. Its minimum would be a bad example, because it is too small for any node.
		return "48MiB"
	case p.Type == plan.ByteSize && p.Min != "":
		return p.Min
	case p.Type == plan.ByteSize:
		return "64KiB"
	case p.Type == plan.Count:
		return "8"
	case p.Type == plan.ByteRate:
		return "1MiB/s"
	case p.Type == plan.CPUs:
		return "0-1"
	case p.Type == plan.Durations:
		return "5ms, 5ms, 80ms"
	case p.Type == plan.Rates:
		return "0s 10Mbit/s, 3s 1Mbit/s"
	case p.Type == plan.Ports:
		return "2380"
	case p.Type == plan.Selector:
		return "leader"
	case p.Type == plan.Links:
		return "n1 <-> n2"
	case p.Type == plan.Limit:
		return "200%"
	case p.Type == plan.Flag:
		return "true"
	case len(p.Words) > 0:
		return p.Words[0]
	}
	return "a word"
}

// paramPatterns maps each type of fault parameter to its regular expression in the JSON schema.
var paramPatterns = map[plan.Type]string{
	plan.Duration: spec.DurationPattern, plan.Percent: spec.PercentPattern, plan.BitRate: spec.BitRatePattern,
	plan.ByteSize: spec.SizePattern,
	plan.Count:    spec.CountPattern, plan.ByteRate: spec.ByteRatePattern, plan.CPUs: spec.CPUListPattern,
	plan.Limit: spec.AnyUnitPattern, plan.Text: ".", plan.Ports: `^[0-9][-0-9, ]*$`,
}

// deviationParams maps the name of a fault parameter to the name of the parameter that varies it at random.
var deviationParams = map[string]string{"add": "jitter", "every": "spread"}

// paramSpec returns a spec that decodes the parameter p of the fault kind k into params. If the kind has a parameter
// that varies p, the two may be written together, as in add: 5ms ± 1ms or every: 5s ± 2s.
func paramSpec(k plan.Kind, p plan.Param, params *plan.Params) *spec.Spec {
	if p.Type == plan.Flag {
		return spec.Bool(p.Doc, func(v bool) { (*params)[p.Name] = v })
	}
	jitter, acceptsJitter := k.Param(deviationParams[p.Name])
	sp := &spec.Spec{Doc: p.Doc, Param: &p}
	sp.Scalar = &spec.Scalar{Example: paramExample(p), Enum: p.Words, Pattern: paramPatterns[p.Type]}
	if acceptsJitter {
		sp.Scalar.Pattern = spec.DelayWithJitterPattern
	}
	sp.Scalar.Normalize = func(t string) string { return spec.NormalizeParam(p, t) }
	switch {
	case p.AllowsCPUs:
		sp.Scalar.Pattern = spec.CPUAmountPattern
	case p.IsPerSecond():
		sp.Scalar.Pattern = spec.CountPattern + "|" + spec.RatePattern
	case p.Type == plan.Selector || p.Type == plan.CPUs || p.Type == plan.Ports:
		sp.Scalar.Separators = []string{","}
	case p.Type.IsTrace():
		sp.Scalar.Separators = []string{", "}
	case p.Type == plan.Links:
		sp.Scalar.Separators = []string{", ", " <-> "}
	}
	// YAML reads a value without a unit as a number, so the schema must accept numbers for these types.
	sp.Scalar.IsNumber = slices.Contains([]plan.Type{plan.Text, plan.Count, plan.CPUs, plan.Limit, plan.Ports}, p.Type)
	sp.Scalar.MinValue = 0
	sp.Scalar.MaxValue = 1 << 53
	if p.AllowsNever {
		sp.Scalar.Pattern += "|^" + plan.RestartNever + "$"
	}
	sp.Scalar.Set = func(t string) error {
		if p.AllowsNever && strings.EqualFold(t, plan.RestartNever) {
			(*params)[p.Name] = plan.RestartNever
			return nil
		}
		if acceptsJitter {
			s, err := quantity.ParseSpread(t)
			if err != nil {
				return err
			}
			if s.Dev != 0 {
				if params.Has(jitter.Key()) {
					return fmt.Errorf("%s sets the %s a second time", t, jitter.Name)
				}
				(*params)[jitter.Key()] = int64(s.Dev)
				if err := checkBounds(jitter, int64(s.Dev)); err != nil {
					return err
				}
			}
			t = quantity.Duration(s.Mean)
		}
		if (p.Name == "jitter" || p.Name == "spread") && params.Has(p.Key()) {
			return fmt.Errorf("%s sets the %s a second time", t, p.Name)
		}
		amount, negative := strings.CutPrefix(t, "-")
		if _, hasDirection := k.Param("direction"); negative && hasDirection && p.Type != plan.Word {
			return fmt.Errorf("%s is negative; write %s: %s, direction: back", t, p.Name, amount)
		}
		v, err := parseParam(p, t)
		if e, ok := errors.AsType[*quantity.UnitError](err); ok {
			n, _ := strconv.ParseFloat(e.Number, 64)
			if n > 1 && n <= 16 && p.AllowsCPUs {
				e.Choices = append(e.Choices, e.Number+" cores")
			}
			e.KeepValidChoices(func(c string) bool {
				v, err := parseParam(p, sp.Scalar.Normalize(c))
				return err == nil && checkBounds(p, v) == nil
			})
		}
		if err != nil {
			return err
		}
		(*params)[p.Key()] = v
		if p.Type.IsTrace() {
			// The bounds of a trace are checked by readTrace, once sibling fields such as unit have been decoded.
			return nil
		}
		return checkBounds(p, v)
	}
	return sp
}

// validateParams checks a fault's parameters and their combinations. It repeats the decoder's checks, because a
// scenario that is built in Go code is not decoded.
func (f *Fault) validateParams(k plan.Kind) (out []spec.Problem) {
	known := map[string]bool{}
	for _, p := range k.Params {
		known[p.Key()] = true
		if p.AllowsNever && f.Params.StaysDown() && !f.Params.Has(p.Key()) {
			known[p.Name] = true
		}
		path := spec.JoinPath(k.Name, p.Name)
		v, ok := f.Params[p.Key()]
		switch {
		case !ok && p.Required:
			out = append(out, spec.Problem{
				Path: path, Msg: fmt.Sprintf("%s has no %s", k.Name, p.Name),
				Remedies: exampleRemedy(k, []string{p.Name}), DependsOn: []string{"for"},
			})
		case ok && len(p.Words) > 0 && !slices.Contains(p.Words, f.Params.String(p.Name)):
			out = append(out, spec.Problem{
				Path: path,
				Msg:  fmt.Sprintf("%v is not one of %s", v, strings.Join(p.Words, ", ")),
			})
		case ok && p.Type != plan.Flag && p.Type != plan.Word:
			if err := checkBounds(p, v); err != nil {
				if p.Name == "length" && f.Params.Duration("length") == f.For { // the file may have only the for field
					err = fmt.Errorf("length of one %s: %w", k.Name, err)
				}
				out = append(out, spec.Problem{Path: path, Msg: err.Error()})
			}
		}
	}
	has := func(name string) bool {
		p, _ := k.Param(name)
		return f.Params.Has(p.Key())
	}
	for _, p := range k.Params {
		path := spec.JoinPath(k.Name, p.Name)
		switch {
		case !has(p.Name):
		case isUnusedParam(k, p, f.Params):
			out = append(out, spec.Problem{
				Path: path,
				Msg:  fmt.Sprintf("%s has no effect without %s", p.Name, strings.Join(p.OnlyWith, " or ")),
				Hint: "remove it",
				Code: UnusedField,
			})
		case p.Needs != "" && !has(p.Needs):
			out = append(out, spec.Problem{
				Path: path, Msg: fmt.Sprintf("%s requires %s", p.Name, p.Needs),
				DependsOn: []string{k.Name},
			})
		}
	}
	var given []string
	for _, name := range k.OneOf {
		if p, _ := k.Param(name); f.Params.Has(p.Key()) {
			given = append(given, name)
		}
	}
	switch {
	case len(k.OneOf) > 0 && len(given) == 0:
		out = append(out, spec.Problem{
			Path: k.Name, Msg: fmt.Sprintf("%s requires one of %s",
				k.Name, strings.Join(k.OneOf, ", ")), Hint: "set one of them", DependsOn: []string{k.Name},
			Remedies: exampleRemedy(k, k.OneOf),
		})
	case len(k.AnyOf) > 0 && !slices.ContainsFunc(k.AnyOf,
		func(name string) bool { p, _ := k.Param(name); return f.Params.Has(p.Key()) }):
		out = append(out, spec.Problem{
			Path: k.Name, Msg: fmt.Sprintf("%s requires one of %s",
				k.Name, strings.Join(k.AnyOf, ", ")), Hint: "set at least one of them", DependsOn: []string{k.Name},
			Remedies: exampleRemedy(k, k.AnyOf),
		})
	case len(given) > 1:
		out = append(out, spec.Problem{
			Path: spec.JoinPath(k.Name, given[1]),
			Msg:  fmt.Sprintf("%s and %s are mutually exclusive; remove one", given[1], given[0]),
		})
	}
	for _, name := range f.Params.Names() {
		if !known[name] {
			out = append(out, spec.Problem{Path: k.Name, Msg: fmt.Sprintf("%s has no parameter %q", k.Name, name)})
		}
	}
	return out
}

// defaultApplies reports whether the default value of the omitted fault parameter p applies, considering the parameters
// that the user has given. The default does not apply if p needs another parameter that is missing, or if an
// alternative to p is given.
func defaultApplies(k plan.Kind, p plan.Param, given plan.Params) bool {
	has := func(name string) bool {
		other, _ := k.Param(name)
		return given.Has(other.Key())
	}
	return p.Default != "" && !isUnusedParam(k, p, given) && (p.DefaultUnless == "" || !has(p.DefaultUnless))
}

// isUnusedParam reports whether a fault's parameter p has no effect, because each parameter that it modifies is absent
// or unused itself.
func isUnusedParam(k plan.Kind, p plan.Param, params plan.Params) bool {
	hasEffect := func(name string) bool {
		other, _ := k.Param(name)
		return params.Has(other.Key()) && !isUnusedParam(k, other, params)
	}
	return p.OnlyWith != nil && !slices.ContainsFunc(p.OnlyWith, hasEffect)
}
