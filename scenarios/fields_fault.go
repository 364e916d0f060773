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
	"brownout/scenarios/internal/yamldoc"
)

// faultSpec returns the spec that decodes one entry of timeline.faults into fault.
func faultSpec(fault *Fault) *spec {
	sp := &spec{doc: "one fault", oneOfNoun: "fault", rejectedKeys: map[string]string{}, fields: []field{
		{"at", true, durationSpec("the time at which the fault starts, counted from the end of the baseline "+
			"phase. It is required unless the fault has `when`. With `when`, brownout begins to watch for the "+
			"event at this time (default 0s)",
			"5s", &fault.At)},
		{"when", false, triggerSpec(&fault.When, "fault")},
		{"for", false, durationSpec("how long the fault lasts", "10s", &fault.For)},
		{"profile", false, profileSpec(&fault.Profile)},
		{"name", false, entryNameSpec("fault", "f1", "slow-disk", &fault.Name)},
	}}
	for _, guess := range []string{"load", "load.burst", "load.ramp", "load.spike", "burst"} {
		sp.rejectedKeys[guess] = guess + " is not a fault: write timeline.load: [{at: 3s, for: 1s, rate: 5000/s}]"
	}
	sp.findField("at").spec.optionalWithField = "when"
	sp.beforeDecode = func(n *yamldoc.Node) { fault.Line = n.At.Line }
	for _, k := range plan.Kinds {
		sp.oneOf = append(sp.oneOf, k.Name)
		sp.fields = append(sp.fields, field{k.Name, false, faultKindSpec(k, fault)})
	}
	return sp
}

func faultKindNames() []string {
	var names []string
	for _, k := range plan.Kinds {
		names = append(names, k.Name)
	}
	return names
}

// faultKindSpec returns the spec that decodes the mapping under a fault kind's name into f. The mapping holds the
// fault's node selectors, its parameters and its provider (the injection mechanism).
func faultKindSpec(k plan.Kind, f *Fault) *spec {
	sp := &spec{doc: k.Doc, oneOfCheckedByValidation: k.OneOf}
	sp.beforeDecode = func(*yamldoc.Node) {
		f.Kind = k.Name
		f.Params = plan.Params{}
	}
	add := func(name string, required bool, s *spec) { sp.fields = append(sp.fields, field{name, required, s}) }
	switch k.SelectorForm {
	case plan.OnNodes:
		add("on", true, selectorSpec(
			"nodes: n1,n2, leader, one follower, followers, all but leader, minority, majority, "+
				"all; a role may be of shard 1 or of key k7", "leader", &f.On))
		sp.findField("on").spec.absenceCheckedByValidation = true
	case plan.OnCalls:
		add("from", false, selectorSpec("callers: a node selector, or client (default: all nodes and the client)",
			"client", &f.From))
		add("to", true, selectorSpec("callees: a node selector", "leader", &f.To))
		sp.findField("to").spec.absenceCheckedByValidation = true
	default:
		add("from", false, selectorSpec("senders: a node selector, client, or every pair", "leader", &f.From))
		add("to", false, selectorSpec("receivers: a node selector, or client", "followers", &f.To))
		if k.SelectorForm == plan.OnPartition {
			add("split", false, selectorSpec(
				"groups of nodes that cannot reach each other, or their sizes; a node in no group reaches all",
				"n1 | n2,n3", &f.Split, " | "))
		}
		add("plane", false, textSpec("affected traffic: peer (between nodes, the default), client, or both", "peer",
			&f.Plane, "peer", "client", "both"))
	}
	for _, p := range k.Params {
		add(p.Name, p.Required, paramSpec(k, p, &f.Params))
		if p.Type == plan.Durations {
			sp.afterDecode = func() (string, error) { return p.Name, f.readDelayTrace(p) }
		}
		if p.Type == plan.Rates {
			sp.afterDecode = func() (string, error) { return p.Name, f.readBandwidthTrace(p) }
		}
	}
	if length := sp.findField("length"); length != nil { // see [Timeline.withImpliedLengths]
		length.spec.mayBeImplied = true
		length.spec.absenceCheckedByValidation = true
	}
	if k.SelectorForm == plan.OnPartition {
		acceptGraphSpellings(sp, f)
	}
	add("follow", false, textSpec("role: move the fault when the role moves (default: stay on the node)", "role",
		&f.Follow, "role"))
	names := plan.Providers[k.Name]
	add("provider", false, textSpec("injection mechanism (default: the first that works on this host)",
		slices.Concat(names, []string{"wire"})[0], &f.Provider, names...))
	return sp
}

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
	plan.Duration: durationPattern, plan.Percent: percentPattern, plan.BitRate: bitRatePattern,
	plan.ByteSize: sizePattern,
	plan.Count:    countPattern, plan.ByteRate: byteRatePattern, plan.CPUs: cpuListPattern,
	plan.Limit: anyUnitPattern, plan.Text: ".", plan.Ports: `^[0-9][-0-9, ]*$`,
}

// deviationParams maps the name of a fault parameter to the name of the parameter that varies it at random.
var deviationParams = map[string]string{"add": "jitter", "every": "spread"}

// paramSpec returns a spec that decodes the parameter p of the fault kind k into params. If the kind has a parameter
// that varies p, the two may be written together, as in add: 5ms ± 1ms or every: 5s ± 2s.
func paramSpec(k plan.Kind, p plan.Param, params *plan.Params) *spec {
	if p.Type == plan.Flag {
		return boolSpec(p.Doc, func(v bool) { (*params)[p.Name] = v })
	}
	jitter, acceptsJitter := k.Param(deviationParams[p.Name])
	sp := &spec{doc: p.Doc, param: &p}
	sp.scalar = &scalarSpec{example: paramExample(p), enum: p.Words, pattern: paramPatterns[p.Type]}
	if acceptsJitter {
		sp.scalar.pattern = delayWithJitterPattern
	}
	sp.scalar.normalize = func(t string) string { return normalizeParam(p, t) }
	switch {
	case p.AllowsCPUs:
		sp.scalar.pattern = cpuAmountPattern
	case p.IsPerSecond():
		sp.scalar.pattern = countPattern + "|" + ratePattern
	case p.Type == plan.Selector || p.Type == plan.CPUs || p.Type == plan.Ports:
		sp.scalar.separators = []string{","}
	case p.Type.IsTrace():
		sp.scalar.separators = []string{", "}
	case p.Type == plan.Links:
		sp.scalar.separators = []string{", ", " <-> "}
	}
	// YAML reads a value without a unit as a number, so the schema must accept numbers for these types.
	sp.scalar.isNumber = slices.Contains([]plan.Type{plan.Text, plan.Count, plan.CPUs, plan.Limit, plan.Ports}, p.Type)
	sp.scalar.minValue = 0
	sp.scalar.maxValue = 1 << 53
	if p.AllowsNever {
		sp.scalar.pattern += "|^" + plan.RestartNever + "$"
	}
	sp.scalar.set = func(t string) error {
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
				v, err := parseParam(p, sp.scalar.normalize(c))
				return err == nil && checkBounds(p, v) == nil
			})
		}
		if err != nil {
			return err
		}
		(*params)[p.Key()] = v
		if p.Type.IsTrace() {
			// The bounds of a trace are checked by readDelayTrace or readBandwidthTrace, once sibling fields such as
			// unit have been decoded.
			return nil
		}
		return checkBounds(p, v)
	}
	return sp
}
