package scenarios

import (
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// parseErrors parses src with the overrides in set, and returns only the errors.
func parseErrors(src string, set ...string) Errors {
	_, _, err := parse([]byte(src), "x.yaml", set)
	errs, _ := errors.AsType[Errors](err)
	return errs
}

func TestSingleMistakeInAScenarioYieldsOneErrorWithAHint(t *testing.T) {
	const timeline = "timeline: {baseline: 2s}\n"
	fault := func(f string) string { return "timeline: {faults: [{at: 0s, for: 3s, " + f + "}]}\n" }
	slow := fault("disk.delay: {on: leader, add: 5ms}")
	for _, tt := range []struct{ text, set, want string }{
		{timeline + `target: {kind: etcd, version: "3.5"}`, "", "did you mean target.config.version?"},
		{timeline + "load: {rate: 100/s}", "", "did you mean workload.load?"},
		{timeline + "workload: {value: 1KiB}\nload: {rate: 100/s}", "", "write workload: {load: {...}, ...}"},
		{timeline + "load: [{at: 0s, for: 1s, rate: 2x}]", "", "write timeline: {load: [...], ...}"},
		{timeline + "target: redis", "", "write target: {kind: redis}"},
		{timeline + "workload: {load: 100/s}", "", "write load: {rate: 100/s}"},
		{timeline + "workload: {load: [{at: 0s, for: 1s, rate: 2x}]}", "", "did you mean timeline.load?"},
		{timeline + "expect: linearizable", "", "write expect: [linearizable]"},
		{"baseline: 2s", "", "did you mean timeline.baseline?"},
		{timeline + "baseline: 3s", "", "set already; merge the two, or remove one"},
		{timeline + "replicas: 5", "", "did you mean target.nodes?"},
		{timeline + "workload: {value: 4096}", "", "write 4096B"},
		{slow + "target: {kind: redis, port: 6379}", "", "remove port"},
		{slow + "target: {command: /bin/store, port: 6379, client: redis}", "", "write kind: exec"},
		{fault("io.delay: {on: leader, add: 5ms}"), "", `did you mean "disk.delay"?`},
		{fault("latency: {on: leader, add: 5ms}"), "", `did you mean "disk.delay"?`},
		{fault("net.delay: {on: leader, add: 5ms}"), "", "write from: leader instead (from selects only the traffic that these nodes send)"},
		{fault("disk.delay: {on: leader, latency: 5ms}"), "", "write add: 5ms instead"},
		{"timeline: {baseline: 2s, recovry: 2}", "", "timeline: {baseline: 2s, recovery: 2s}"},
		{timeline, "timeout=2s", `did you mean "workload.timeout"?`},
		{timeline, "load.rate=5/s", `did you mean "workload.load.rate"?`},
	} {
		errs := parseErrors("version: 1\nname: x\n"+tt.text, strings.Fields(tt.set)...)
		if len(errs) != 1 || (!strings.Contains(errs[0].Msg+errs[0].Hint, tt.want) && errs[0].Corrected != tt.want) {
			t.Errorf("%s %s: want one error that contains %q, got:\n%v", tt.text, tt.set, tt.want, errs)
		}
	}
}

// A mutatedScenario is a scenario with one generated mistake, which is at key in the mapping at the path parent.
type mutatedScenario struct {
	root        *yamldoc.Node
	parent, key string
}

// withEntryMoved returns a copy of the scenario in which the entry at s.parent and s.key is moved to the given parent
// and key. If text is not empty, it replaces the entry's value. If key is empty, the entry is removed.
func (s mutatedScenario) withEntryMoved(parent, key, text string) mutatedScenario {
	root := s.root.Clone()
	n := root.Find(s.parent)
	value := spec.ScalarNode(text)
	if text == "" {
		value = n.Entry(s.key).Value
	}
	n.Keys = slices.DeleteFunc(n.Keys, func(e yamldoc.Entry) bool { return e.Key == s.key })
	if key == "" {
		return mutatedScenario{root, s.parent, s.key}
	}
	to := spec.EnsurePath(root, parent)
	to.Keys = append(to.Keys, yamldoc.Entry{Key: key, Value: value})
	return mutatedScenario{root, parent, key}
}

// generateMistakes returns variants of the scenario root, each with one mistake in a field below path. The field is
// misspelled, misplaced or omitted, or its value is misspelled or lacks its unit. ancestors lists the paths of the
// enclosing mappings. Fields in seen are skipped.
func generateMistakes(root *yamldoc.Node, path string, ancestors []string, seen map[string]bool) (out []mutatedScenario) {
	n := root.Find(path)
	for i := range n.Items {
		out = append(out, generateMistakes(root, fmt.Sprintf("%s[%d]", path, i), ancestors, seen)...)
	}
	for _, e := range n.Keys {
		out = append(out,
			generateMistakes(root, spec.JoinPath(path, e.Key), append(slices.Clip(ancestors), path), seen)...)
		id := strings.TrimRight(spec.LastFieldName(path), "[]0123456789") + " " + e.Key
		if seen[id] {
			continue
		}
		seen[id] = true
		s := mutatedScenario{root, path, e.Key}
		out = append(out, s.withEntryMoved(path, e.Key+"x", ""), s.withEntryMoved(path, "", ""))
		places := slices.Clone(ancestors[max(0, len(ancestors)-2):])
		for _, other := range n.Keys {
			if other.Key != e.Key && other.Value.Kind == yamldoc.Mapping {
				places = append(places, spec.JoinPath(path, other.Key))
			}
		}
		for _, p := range places {
			if root.Find(p).Entry(e.Key) == nil {
				out = append(out, s.withEntryMoved(p, e.Key, ""))
			}
		}
		if number := regexp.MustCompile(`^[0-9.]+`).FindString(e.Value.Text); number != "" {
			out = append(out, s.withEntryMoved(path, e.Key, number), s.withEntryMoved(path, e.Key, "4096"))
		} else if e.Value.Text != "" {
			out = append(out, s.withEntryMoved(path, e.Key, e.Value.Text+"x"))
		}
	}
	return out
}

// followHint returns the scenarios that a user would write after reading e, one for each suggested alternative. It uses
// only the text of the error.
func (s mutatedScenario) followHint(e *Error) (out []mutatedScenario) {
	var m []string
	matches := func(pattern string) bool {
		hint, _, _ := strings.Cut(e.Hint, " (") // A remark in parentheses is not part of the value.
		m = regexp.MustCompile(pattern).FindStringSubmatch(strings.TrimSuffix(e.Msg+" — "+hint, " — "))
		return m != nil
	}
	switch {
	case matches(`^unknown field .* — did you mean "(.*)"\?$`), matches(` — write (\w+): .* instead$`):
		out = append(out, s.withEntryMoved(s.parent, m[1], ""))
	case matches(`^unknown field .* — did you mean (?:(.*)\.)?(\w+)\?$`):
		out = append(out, s.withEntryMoved(m[1], m[2], ""))
	case matches(`is a field of (\S+): write`):
		out = append(out, s.withEntryMoved(spec.JoinPath(s.parent, m[1]), s.key, ""))
	case matches(`at the same level as (\S+)$`):
		out = append(out, s.withEntryMoved(strings.TrimSuffix(s.parent[:strings.LastIndex(s.parent, m[1])], "."), s.key, ""))
	case matches(` — remove ` + s.key + `$`):
		out = append(out, s.withEntryMoved("", "", ""))
	case matches(` — write ` + s.key + `: ([^,]+)$`), matches(`has no unit; write (.*)$`):
		for _, value := range regexp.MustCompile(`, | or `).Split(m[1], -1) {
			out = append(out, s.withEntryMoved(s.parent, s.key, value))
		}
	case matches(`"(.*?)".* — did you mean "([^"]*)"\?$`):
		out = append(out, s.withEntryMoved(s.parent, s.key, strings.Replace(s.root.Find(e.Path).Text, m[1], m[2], 1)))
	}
	return out
}

var tryAllMistakes = flag.Bool("all-slips", false, "try all generated mistakes, not a sample")

func TestApplyingTheSuggestedCorrectionCausesNoNewError(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	seen := map[string]bool{}
	mistakes := 0
	applied := 0
	for _, name := range builtinNames() {
		src, _ := Get(name)
		doc, errs := openDocument(src, "builtin:"+name)
		if errs != nil {
			t.Fatal(errs)
		}
		for n, s := range generateMistakes(doc.root, "", nil, seen) {
			if n%17 != 0 && !*tryAllMistakes {
				continue
			}
			before := parseErrors(s.root.Block(""))
			i := slices.IndexFunc(before, func(e *Error) bool { return e.Path == spec.JoinPath(s.parent, s.key) })
			if i < 0 {
				continue
			}
			mistakes++
			for _, next := range s.followHint(before[i]) {
				applied++
				for _, e := range parseErrors(next.root.Block("")) {
					if !slices.ContainsFunc(before, func(b *Error) bool { return b != before[i] && b.Msg == e.Msg }) {
						t.Errorf("%s: following\n%v\ngives\n%v", name, before[i], e)
					}
				}
			}
		}
	}
	t.Logf("applied %d hints for %d mistakes", applied, mistakes)
	if applied < 40 {
		t.Errorf("only %d hints were applied", applied)
	}
}

// TestUnitErrorsExplainHowToWriteTheUnit also checks that this advice is not replaced by a generic "if you mean"
// hint.
func TestUnitErrorsExplainHowToWriteTheUnit(t *testing.T) {
	for yaml, want := range map[string]string{
		"timeline: {warmup: 2M}":              "write 2m for minutes or a number of days",
		"expect: ['time_to_recover(f1) < 4']": "4 has no unit; write 4s",
	} {
		_, err := Parse([]byte("version: 1\nname: s\n"+yaml+"\n"), "s.yaml")
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "if you mean") {
			t.Errorf("%s: got %v, want %q", yaml, err, want)
		}
	}
}
