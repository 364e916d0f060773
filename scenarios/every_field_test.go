package scenarios

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// The test sets each field to several values, in real scenarios, with each kind of target and load. Two values that are
// both accepted without a warning must give different plans.
func TestEveryFieldChangesThePlanOrIsReported(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes seconds")
	}
	trial := fieldTrial{t: t, isDone: map[string]bool{}, hadEffect: map[string]bool{}}
	trial.schema = scenarioSpec(new(Scenario))
	files, _ := filepath.Glob("testdata/fields/*.yaml")
	for _, name := range slices.Concat(files, builtinNames()) {
		s, _, err := Load(name, nil)
		if err != nil {
			t.Fatal(err)
		}
		if s.Warnings != nil {
			t.Errorf("%s has unused fields:\n%v", name, s.Warnings)
		}
		source, file, _ := readScenario(name) // Load has done both.
		trial.doc, _ = openDocument(source, file)
		trial.doc.root.Keys = slices.DeleteFunc(trial.doc.root.Keys, func(e yamldoc.Entry) bool {
			return e.Key == "expect" // Expectations would refuse many changes.
		})
		load := fmt.Sprint(s.planLoad().Kind, s.Workload.Retries > 0)
		trial.variants = map[string]string{"target": s.Target.Kind, "workload": load}
		trial.unchanged = planOf(trial.doc)
		trial.walkSection("timeline")

		// Faults are slow to decode, and the other sections do not need them.
		timeline := trial.doc.root.Find("timeline")
		timeline.Keys = slices.DeleteFunc(timeline.Keys, func(e yamldoc.Entry) bool { return e.Key != "baseline" })
		trial.unchanged = planOf(trial.doc)

		if slices.Contains(files, name) {
			trial.walk(trial.schema, "")
			continue
		}
		trial.walkSection("target.config") // Built-in scenarios vary only these sections.
		trial.walkSection("workload")
	}

	// If the scenarios refused or ignored most changes, the test would show nothing.
	refused := slices.DeleteFunc(slices.Sorted(maps.Keys(trial.hadEffect)), func(f string) bool {
		return trial.hadEffect[f]
	})
	t.Logf("%d of %d fields were always refused or unused: %v", len(refused), len(trial.hadEffect), refused)
	if 3*len(refused) > len(trial.hadEffect) {
		t.Error("too many fields were always refused or unused: add scenarios to testdata/fields")
	}
}

// fieldsWithoutPlan act while a file is read or stored, or once an action needs them. They have tests of their own.
var fieldsWithoutPlan = []string{"version", "extends", "secrets", "target.actions"}

// anyName is the key in the mappings whose keys the user chooses. The scenarios in testdata have such a group.
const anyName = "db"

// A fieldTrial changes the fields of one scenario after another.
type fieldTrial struct {
	t         *testing.T
	schema    *spec.Spec
	doc       *document
	unchanged string            // the plan of doc
	variants  map[string]string // the scenario's kind of target and of load, by section

	isDone    map[string]bool // by field and the kind of scenario in which it was tried
	hadEffect map[string]bool // by field
}

var (
	listIndexes     = regexp.MustCompile(`\[\d+\]`)
	numbers         = regexp.MustCompile(`\d+`)
	positiveDefault = regexp.MustCompile(`default (is )?[1-9]`)
)

func (f *fieldTrial) walkSection(path string) {
	steps, _ := f.schema.ParsePath(path) // The callers' paths are valid.
	f.walk(steps[len(steps)-1].Spec, path)
}

func (f *fieldTrial) walk(s *spec.Spec, path string) {
	if slices.Contains(fieldsWithoutPlan, path) {
		return
	}
	if s.Scalar != nil {
		f.change(s, path)
	}

	for _, field := range s.Fields {
		isOtherKind := slices.Contains(s.OneOf, field.Name) && f.doc.root.Find(spec.JoinPath(path, field.Name)) == nil
		if !isOtherKind {
			f.walk(field.Spec, spec.JoinPath(path, field.Name))
		}
	}
	if s.SpecForKey != nil {
		f.walk(s.SpecForKey(anyName), spec.JoinPath(path, anyName))
	}
	if list := f.doc.root.Find(path); list != nil && s.ItemSpec != nil {
		for i := range list.Items {
			f.walk(s.ItemSpec(i), spec.ItemPath(path, i))
		}
	}
}

// change tries a field once in each kind of scenario.
func (f *fieldTrial) change(s *spec.Spec, path string) {
	field := listIndexes.ReplaceAllString(path, "")
	parent := path[:max(strings.LastIndex(path, "."), 0)]
	section, _, _ := strings.Cut(path, ".")
	isSet := f.doc.root.Find(path) != nil

	kindOfScenario := "without the parent"
	if section == "workload" || f.doc.root.Find(parent) != nil {
		kindOfScenario = fmt.Sprint(f.variants[section], isSet && !f.hadEffect[field])
	}
	if f.isDone[field+kindOfScenario] {
		return
	}
	f.isDone[field+kindOfScenario] = true

	valueOfPlan := map[string]string{}
	for _, value := range valuesToTry(s) {
		got := f.planWith(path, value)
		f.hadEffect[field] = f.hadEffect[field] || (got != "" && got != f.unchanged)

		if other, isSame := valueOfPlan[got]; isSame && got != "" {
			f.t.Errorf("%s: %s gives the same plan with %s and with %s", f.doc.name, path, other, value)
		}
		isZero := value != s.Scalar.Example && strings.HasPrefix(value, "0") && positiveDefault.MatchString(s.Doc)
		zeroIsDocumented := strings.Contains(s.Doc, "0s also selects the default")
		if isZero && !zeroIsDocumented && !isSet && got == f.unchanged {
			f.t.Errorf("%s: %s: %s is taken for the default", f.doc.name, path, value)
		}
		valueOfPlan[got] = value
	}
}

// valuesToTry returns different values of a field: its words, or its example with other numbers in it.
func valuesToTry(s *spec.Spec) []string {
	if words := s.Scalar.Enum; words != nil {
		return words[:min(len(words), 3)]
	}

	example := s.Scalar.Example
	if !numbers.MatchString(example) {
		return []string{example, "n2"}
	}
	other := numbers.ReplaceAllStringFunc(example, func(digits string) string {
		n, _ := strconv.Atoi(digits)
		if n > 2 { // Many examples are the highest value.
			return strconv.Itoa(n - 1)
		}
		return strconv.Itoa(n + 1)
	})
	if positiveDefault.MatchString(s.Doc) {
		return slices.Compact([]string{other, example, numbers.ReplaceAllString(example, "0")})
	}
	return []string{other, example}
}

func (f *fieldTrial) planWith(path, value string) string {
	doc := f.doc.clone()
	steps, err := f.schema.ParsePath(path)
	if err != nil || setInTree(doc.root, steps, spec.ScalarNode(value)) != nil {
		return ""
	}
	return planOf(doc)
}

// planOf returns the plan of a scenario, or "" if that is invalid or has a warning. It skips the slow search for hints.
func planOf(doc *document) string {
	s, errs := doc.decodeAndValidate(spec.NewDecoder())
	if len(errs) > 0 || len(s.Warnings) > 0 {
		return ""
	}
	s.File = doc.name
	s.Hash = "the same for every text"
	p, err := resolve(s, s.Seed, "", describeNoOps)
	if err != nil {
		return ""
	}
	unmasked, _ := json.Marshal(p) // A plan is plain data.
	return string(unmasked)
}

func TestZeroOverridesTheNetworkProfile(t *testing.T) {
	const ms = time.Millisecond
	for fields, want := range map[string][2]time.Duration{
		"delay: 5ms":      {5 * ms, ms / 2},
		"delay: 5ms ± 0s": {5 * ms, 0},
		"jitter: 0s":      {33 * ms, 0},
		"delay: 0s":       {0, 0},
	} {
		s, _, err := Load(Steady, []string{"network={profile: wan, " + fields + "}"})
		if err != nil {
			t.Fatal(err)
		}
		if n := s.Network.WithProfile(); [2]time.Duration{n.Delay, n.Jitter} != want {
			t.Errorf("%s gives %+v, want %v", fields, n, want)
		}
	}
}

func TestArrivalsApplyOnlyToASteadyOpenLoop(t *testing.T) {
	for override, applies := range map[string]bool{
		"workload.load.rate=100/s":                    true,
		"workload.load={closed: true}":                false,
		"timeline.load=[{at: 0s, for: 1s, rate: 2x}]": false,
	} {
		s, _, err := Load(Profiled, []string{override, "workload.load.arrivals=stratified"})
		if err != nil {
			t.Fatal(err)
		}
		if got := s.planLoad().Stratified; got != applies || (s.Warnings == nil) != applies {
			t.Errorf("%s: stratified %v, with the warnings %v", override, got, s.Warnings)
		}
	}
}
