package scenarios

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// pathsOfSchema returns every path of the published JSON schema. A key that the user chooses is "mine".
func pathsOfSchema(t *testing.T) []string {
	t.Helper()
	var root any
	if text, err := Schema(); err != nil || json.Unmarshal(text, &root) != nil {
		t.Fatal("invalid schema:", err)
	}

	paths := map[string]bool{}
	var walk func(value any, path string)
	walk = func(value any, path string) {
		schema, ok := value.(spec.JSONObject)
		if !ok {
			return
		}
		paths[path] = true
		fields, _ := schema["properties"].(spec.JSONObject)
		for name, inner := range fields {
			walk(inner, spec.JoinPath(path, name))
		}
		forms, _ := schema["anyOf"].([]any)
		for _, form := range forms {
			walk(form, path)
		}
		walk(schema["additionalProperties"], spec.JoinPath(path, "mine"))
		walk(schema["items"], path+"[0]")
	}
	walk(root, "")

	delete(paths, "")
	if !paths["workload.requests[0].verify[0].within"] || !paths["target.groups.mine.client.s3.bucket"] {
		t.Fatal("the walk misses paths")
	}
	return slices.Sorted(maps.Keys(paths))
}

// formsOf returns a value in each form that s accepts.
func formsOf(s *spec.Spec) []*yamldoc.Node {
	forms := []*yamldoc.Node{spec.MappingNode(), {Kind: yamldoc.List}}
	if s.Scalar != nil {
		forms = append(forms, spec.ScalarNode(s.Scalar.Example))
	}
	forms = slices.DeleteFunc(forms, func(n *yamldoc.Node) bool { return !s.AcceptsShape(n) })
	return append(forms, &yamldoc.Node{Kind: yamldoc.Null})
}

func TestOverrideReachesEveryPathOfTheSchemaThroughEveryForm(t *testing.T) {
	whole := fileSpec()
	for _, path := range pathsOfSchema(t) {
		steps, err := whole.ParsePath(path)
		if err != nil {
			t.Errorf("%s: %v", path, err)
			continue
		}
		for i, step := range steps {
			for _, form := range formsOf(step.Spec) {
				root := spec.MappingNode()
				if err = setInTree(root, steps[:i+1], form); err == nil {
					err = setInTree(root, steps, spec.ScalarNode("new"))
				}
				if got := root.Find(path); err != nil || got == nil || got.Text != "new" {
					t.Errorf("%s, if %s is %s: %v, %s", path, step.Path, form.Kind, err, root.FormatInline())
				}
			}
		}
	}
}

func TestOverrideKeepsTheMeaningOfTheFormThatItExpands(t *testing.T) {
	for _, tt := range []struct{ file, set, want string }{
		{"network: wan", "network.delay=1ms", "network: {profile: wan, delay: 1ms}"},
		{"workload: {load: closed}", "workload.load.clients=5", "workload: {load: {closed: true, clients: 5}}"},
		{"workload: {load: closed}", "workload.load.rate=5/s", "workload: {load: {rate: 5/s}}"},
		{"timeline: {repeat: 1h}", "timeline.repeat.every=1m", "timeline: {repeat: {for: 1h, every: 1m}}"},
		{"target: {client: s3}", "target.client.s3.bucket=b", "target: {client: {s3: {bucket: b}}}"},
		{"target: {client: {s3: {}}}", "target.client.http.get=/k", "target: {client: {http: {get: /k}}}"},
		{"target: {command: db 'a b' c}", "target.command[2]=d", "target: {command: [db, a b, d]}"},
		{"target: {shards: 2}", "target.shards[1]=9", "target: {shards: [0, 9]}"},
		{"checks: [./a]", "checks.0.timeout=1s", "checks: [{command: ./a, timeout: 1s}]"},
		{"tags: a,b", "tags[2]=c", "tags: [a, b, c]"},
		{"description: |\n  a\n\n  b\nseed: 1", `description={"a": 1}`, `{description: '{"a": 1}', seed: 1}`},
		{
			"workload: {requests: [{verify: {path: /a}}]}", "workload.requests[0].verify[0].within=1m",
			"workload: {requests: [{verify: [{path: /a, within: 1m}]}]}",
		},
		{
			"workload: {requests: [{verify: [{path: /a}]}]}", "workload.requests[0].verify.within=1m",
			"workload: {requests: [{verify: {path: /a, within: 1m}}]}",
		},
	} {
		want, _ := yamldoc.Parse(tt.want)
		parent := writeTempFile(t, t.TempDir(), "base.yaml", tt.file)
		for _, file := range []string{tt.file, "extends: " + parent} {
			doc, _ := openDocument([]byte(file), parent+".child")
			errs := doc.applyOverrides([]string{tt.set})
			stored, err := yamldoc.Parse(string(doc.storedSource(nil)))
			if errs != nil || err != nil || !stored.Equal(want) {
				t.Errorf("%s with %s: %v, %v\n%s", file, tt.set, errs, err, doc.storedSource(nil))
			}
		}
	}
}

func TestSweepVariesAFieldOfAShorthandAndTakesOverridesOfItsOwnFields(t *testing.T) {
	const file = "version: 1\nname: x\nnetwork: wan\ntimeline: {baseline: 1s}\nvary: {network.delay: [40ms]}\n"
	s, err := parseSweep([]byte(file), "x.yaml", []string{"repeats=4", "vary.network.delay=[50ms, 60ms]"}, 10)
	if err != nil {
		t.Fatal(err)
	}
	sc, _, err := s.Scenario(s.Factors[0].Levels[1:])
	if err != nil || s.Repeats.Most != 4 || sc.Network.Profile != "wan" || sc.Network.Delay.Milliseconds() != 60 {
		t.Errorf("%v: %v repeats of %+v", err, s.Repeats, sc)
	}
}

func TestHelpDescribesEveryPathOfTheSchema(t *testing.T) {
	root := DescribeFields("")[0]
	for _, path := range pathsOfSchema(t) {
		want := plainPath(strings.ReplaceAll(path, "mine", spec.UserKey))
		for _, topic := range []string{path, strings.Replace(path, ".mine.", ".", 1)} {
			if f, ok := root.find(plainPath(topic)); !ok || f.Doc == "" || plainPath(f.Path) != want {
				t.Errorf("%s: got the field %q with the description %q", topic, f.Path, f.Doc)
			}
		}
	}
}

func TestHelpSuggestsASimilarField(t *testing.T) {
	for path, want := range map[string]string{
		"worklaod.load.rate": "workload.load.rate", "target.groups.db.comand": "target.groups.db.command",
		"disk.delay.jiter": "disk.delay.jitter", "network.zzzzzzzzzzzz": "network", "zzzzzz": "",
	} {
		if got := SimilarField(path); got != want || DescribeFields(path) != nil {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}
