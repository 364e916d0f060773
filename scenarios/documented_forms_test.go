package scenarios

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"brownout/internal/quantity"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// documentedExamples returns the examples of one type in the reference's table of units.
func documentedExamples(t *testing.T, typeName string) (examples []string) {
	t.Helper()
	page, err := os.ReadFile("../docs/reference/scenario.md")
	if err != nil {
		t.Fatal(err)
	}
	_, row, _ := strings.Cut(string(page), "\n| "+typeName+" |")
	cell, _, _ := strings.Cut(row, "|")
	for _, m := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(cell, -1) {
		examples = append(examples, m[1])
	}
	if examples == nil {
		t.Fatalf("the reference has no examples of the type %s", typeName)
	}
	return examples
}

// forEachScalarSpec calls visit for each scalar field of the schema, including the parameters of every fault and fix.
func forEachScalarSpec(visit func(path string, s *spec.Scalar)) {
	var walk func(s *spec.Spec, path string)
	walk = func(s *spec.Spec, path string) {
		if s.BeforeDecode != nil {
			s.BeforeDecode(&yamldoc.Node{})
		}
		if s.Scalar != nil {
			visit(path, s.Scalar)
		}
		for _, f := range s.Fields {
			walk(f.Spec, spec.JoinPath(path, f.Name))
		}
		for _, other := range s.ExtraSchemaForms {
			walk(other, path)
		}
		if s.ItemSpec != nil {
			walk(s.ItemSpec(0), path+"[]")
		}
		if s.SpecForKey != nil {
			walk(s.SpecForKey("name"), spec.JoinPath(path, "name"))
		}
	}
	walk(scenarioSpec(new(Scenario)), "")
}

// TestEveryFieldAcceptsTheDocumentedUnitsOfItsType rewrites each field's own example in every unit that the reference
// lists for the field's type. The value is then in range, so only its form can be refused.
func TestEveryFieldAcceptsTheDocumentedUnitsOfItsType(t *testing.T) {
	lastNumber := regexp.MustCompile(`^(.*?)[0-9.]+([^0-9.]*)$`)
	for _, tt := range []struct {
		name     string
		patterns []string
		value    func(string) float64
	}{
		{
			"duration",
			[]string{spec.DurationPattern, spec.DelayWithJitterPattern, spec.DurationPattern + "|^never$"},
			func(s string) float64 { v, _ := quantity.ParseDuration(s); return float64(v) },
		},
		{"size", []string{spec.SizePattern}, func(s string) float64 {
			v, _ := quantity.ParseSize(quantity.AsSize(s))
			return float64(v)
		}},
		{"bandwidth", []string{spec.BitRatePattern}, func(s string) float64 {
			v, _ := quantity.ParseBitRate(quantity.AsBitRate(s))
			return float64(v)
		}},
		{"byte rate", []string{spec.ByteRatePattern}, func(s string) float64 {
			v, _ := quantity.ParseByteRate(quantity.AsByteRate(s))
			return float64(v)
		}},
		{"rate", []string{spec.RatePattern}, func(s string) float64 { v, _ := quantity.ParseRate(s); return v.PerS }},
		{"CPU", []string{spec.CPUAmountPattern}, func(s string) float64 {
			v, _ := quantity.ParsePercent(quantity.AsCPUPercent(s))
			return v
		}},
	} {
		for _, documented := range documentedExamples(t, tt.name) {
			parts := lastNumber.FindStringSubmatch(documented)
			prefix, unit := regexp.MustCompile(`[0-9]+`).ReplaceAllString(parts[1], "0"), parts[2]
			fields := 0
			forEachScalarSpec(func(path string, s *spec.Scalar) {
				if !slices.Contains(tt.patterns, s.Pattern) || s.Example == "" {
					return
				}
				// Bandwidths and byte rates share a pattern, and differ in the unit of their examples.
				if s.Pattern == spec.BitRatePattern && strings.Contains(s.Example, "bit") != (tt.name == "bandwidth") {
					return
				}
				fields++
				text := documented // a share of the maximum has no equivalent in other units
				if unitValue := tt.value("1" + unit); unitValue > 0 {
					text = prefix + strconv.FormatFloat(tt.value(s.Example)/unitValue, 'f', -1, 64) + unit
				}
				if err := s.Parse(text); err != nil {
					t.Errorf("%s refuses %s, which is %s in the form of %s: %v", path, text, s.Example, documented, err)
				}
				if !regexp.MustCompile(spec.MakeCaseInsensitive(s.Pattern)).MatchString(text) {
					t.Errorf("the schema of %s refuses %s", path, text)
				}
			})
			if fields == 0 {
				t.Errorf("no field has the type %s", tt.name)
			}
		}
	}
}

func TestEveryDurationAcceptsASpreadOrSaysWhatToWrite(t *testing.T) {
	for _, sign := range []string{"±", "+-"} {
		forEachScalarSpec(func(path string, s *spec.Scalar) {
			if (s.Pattern != spec.DurationPattern && s.Pattern != spec.DelayWithJitterPattern) || s.Example == "" {
				return
			}
			err := s.Parse(s.Example + " " + sign + " 0s")
			hinted, _ := errors.AsType[*spec.HintedError](err)
			switch {
			case s.Pattern == spec.DelayWithJitterPattern && err != nil:
				t.Errorf("%s refuses a spread: %v", path, err)
			case s.Pattern == spec.DurationPattern && (hinted == nil || hinted.Hint != "write "+s.Example):
				t.Errorf("%s does not suggest the value without its spread: %v", path, err)
			}
		})
	}
}

func TestEverySelectorFieldAcceptsTheDocumentedSelectorsOrSaysWhatItTakes(t *testing.T) {
	const source = `version: 1
name: selectors
target: {nodes: 5, config: {shards: 2}}
network: {regions: {east: [n1, n2, client], west: [n3, n4]}}
timeline: {baseline: 1s, %s}
`
	selectors := []string{
		"n3", "n2,n3", "west", "east", "leader", "followers", "all but leader", "one follower", "minority", "majority",
		"client", "leader of shard 1", "followers of key k7", "leaders",
	}
	const nodesOnly, noQuorum = "this field takes only nodes", "no minority or majority"
	for _, tt := range []struct {
		entry   string
		refused map[string]string // the selectors that the field does not take, and a part of the message for each
	}{
		{`faults: [{at: 0s, for: 1s, disk.delay: {on: %q, add: 5ms}}]`, map[string]string{"client": nodesOnly}},
		{`faults: [{at: 0s, for: 1s, net.delay: {from: %q, add: 5ms}}]`, nil},
		{`faults: [{at: 0s, for: 1s, net.delay: {to: %q, add: 5ms}}]`, nil},
		{`faults: [{at: 0s, for: 1s, net.partition: {isolate: %q}}]`, nil},
		{`faults: [{when: {on: %q, log: x}, process.kill: {on: n1}}]`, map[string]string{"client": nodesOnly}},
		{`actions: [{at: 0s, node.restart: {on: %q}}]`, map[string]string{"client": nodesOnly}},
		{`actions: [{at: 0s, leader.move: {on: n5, to: %q}}]`, map[string]string{
			"client": nodesOnly, "minority": noQuorum, "majority": noQuorum,
		}},
	} {
		for _, text := range selectors {
			entry := fmt.Sprintf(tt.entry, text)
			_, err := Parse(fmt.Appendf(nil, source, entry), "s.yaml")
			if want := tt.refused[text]; (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: got the error %v, want %q", entry, err, want)
			}
		}
	}
}
