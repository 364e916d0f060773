package scenarios

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// forEachMapping calls visit for each mapping with fixed fields at or below s. wrap turns a value of that mapping into
// a whole file.
func forEachMapping(s *spec.Spec, wrap func(string) string, visit func(*spec.Spec, func(string) string)) {
	if s.SchemaAcceptsAny {
		return
	}
	within := func(format string) func(string) string {
		return func(value string) string { return wrap(fmt.Sprintf(format, value)) }
	}

	if len(s.Fields) > 0 {
		visit(s, wrap)
	}
	for _, f := range s.Fields {
		forEachMapping(f.Spec, within("{"+f.Name+": %s}"), visit)
	}
	if s.ItemSpec != nil {
		forEachMapping(s.ItemSpec(0), within("[%s]"), visit)
	}
	if specForKey := s.UserKeySpec(); specForKey != nil {
		forEachMapping(specForKey("config"), within("{config: %s}"), visit) // a name that is also a field
	}
}

func TestUnknownFieldOfEveryMappingPointsToTheHelpThatListsItsFields(t *testing.T) {
	pointer := regexp.MustCompile(`unknown field "zzzzzz".*see brownout help ([\w.]+)\)`)
	whole := DescribeFields("")[0]
	helpByTopic := map[string]FieldHelp{}
	for _, f := range append(whole.descendants(), whole) {
		helpByTopic[f.Topic()] = f
	}

	visit := func(s *spec.Spec, wrap func(string) string) {
		file := wrap("{zzzzzz: {a: 1}}")
		if isSetting := regexp.MustCompile(`^{target: {(config|downstream)`); !isSetting.MatchString(file) {
			file = strings.Replace(file, "{target: {", "{target: {kind: exec, ", 1)
		}
		root, err := yamldoc.Parse(file)
		if err != nil {
			t.Fatal(err)
		}
		d := spec.NewDecoder()
		d.Decode(root, scenarioSpec(new(Scenario)), "")
		match := pointer.FindStringSubmatch(Errors(d.Errs).Error())
		if match == nil {
			t.Errorf("%s: no pointer to the help in\n%v", file, Errors(d.Errs))
			return
		}

		help, ok := helpByTopic[match[1]]
		if !ok {
			t.Errorf("%s: %s is no help topic", file, match[1])
			return
		}
		for _, name := range s.FieldNames() {
			if _, ok := help.find(strings.ToLower(name)); !ok {
				t.Errorf("%s: help %s lacks %s", file, match[1], name)
			}
		}
	}
	forEachMapping(scenarioSpec(new(Scenario)), func(file string) string { return file }, visit)
}

func TestUnknownFieldPointsToTheHelpOfItsOwnMapping(t *testing.T) {
	valid := scenarioWithFault("  - {at: 0s, for: 3s, net.delay: {from: n1, add: 5ms}}")
	for _, tt := range []struct{ added, set, topic string }{
		{"target: {config: {foo_bar: 3}}", "", "target.config"},
		{"target: {groups: {db: {nodes: 3, config: {foo_bar: 3}}}}", "", "target.config"},
		{"target: {groups: {db: {nodes: 3, foo_bar: 3}}}", "", "target.groups.NAME"},
		{"  - {at: 4s, for: 3s, net.delay: {from: n1, add: 5ms, foo_bar: 3}}", "", "net.delay"},
		{"", "foo_bar=3", "scenario"},
		{"", "target.foo_bar=3", "scenario.target"},
		{"", "target.config.foo_bar=3", "target.config"},
		{"", "target.groups.db.foo_bar=3", "target.groups.NAME"},
		{"", "timeline.faults[0].net.delay.foo_bar=3", "net.delay"},
	} {
		errs := parseErrors(valid+tt.added, strings.Fields(tt.set)...)
		if len(errs) != 1 || !strings.HasSuffix(strings.TrimSuffix(errs[0].Hint, ")"), "brownout help "+tt.topic) {
			t.Errorf("%s%s: want a pointer to %s, got\n%v", tt.added, tt.set, tt.topic, errs)
		}
	}
}
