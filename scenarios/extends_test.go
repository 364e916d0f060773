package scenarios

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/scenarios/internal/yamldoc"
)

// chdirWithFiles changes to a temporary directory and writes files there. The arguments alternate between name and
// content.
func chdirWithFiles(t *testing.T, files ...string) {
	t.Helper()
	t.Chdir(t.TempDir())
	for pair := range slices.Chunk(files, 2) {
		if err := errors.Join(os.MkdirAll(filepath.Dir(pair[0]), 0o755),
			os.WriteFile(pair[0], []byte(pair[1]), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
}

// editedSmallScenario returns smallScenario with the given pairs of old and new text replaced.
func editedSmallScenario(pairs ...string) string {
	return strings.NewReplacer(pairs...).Replace(smallScenario)
}

// smallScenarioFault is the only fault of smallScenario, as it is written there.
const smallScenarioFault = "{at: 0s, for: 3s, disk.delay: {on: leader, op: fsync, add: 20ms}}"

// TestYAMLAliasesParentFilesAndEnvironmentVariablesAreExpanded covers YAML aliases, the extends field and environment
// variables. Each file must parse to the same scenario as its expanded equivalent, and the JSON schema must accept it.
func TestOwnFaultsDoNotInheritTheNeedOfAFailover(t *testing.T) {
	for timeline, want := range map[string]bool{
		"{baseline: 2s}":                                               true,
		"{needs_failover: false}":                                      false,
		"{faults: [" + smallScenarioFault + "]}":                       false,
		"{faults: [" + smallScenarioFault + "], needs_failover: true}": true,
	} {
		parent := editedSmallScenario("warmup: 1s", "warmup: 1s\n  needs_failover: true")
		chdirWithFiles(t, "parent.yaml", parent, "x.yaml", "extends: parent.yaml\ntimeline: "+timeline)

		got, _, err := Load("x.yaml", nil)
		if err != nil {
			t.Fatal(err)
		}
		if got.Timeline.NeedsFailover != want {
			t.Errorf("%s: needs a failover: %t, want %t", timeline, !want, want)
		}
	}
}

// The source that Load returns must parse to the same scenario in another directory and with other environment
// variables.
func TestYAMLAliasesParentFilesAndEnvironmentVariablesAreExpanded(t *testing.T) {
	schema := decodedSchema(t)
	const exec = "{kind: exec, command: %s, port: 1, client: redis, env: {A: '${RATE}'}, show: [%s]}"
	for _, tt := range []struct {
		name, src, want string
		set             []string
	}{
		{name: "scalar alias", src: editedSmallScenario("warmup: 1s", "warmup: &t 1s", "recovery: 1s", "recovery: *t"), want: smallScenario},
		{
			name: "merge keys",
			src: "x-d: &d {on: leader, op: fsync, add: 1ms}\nx-f: &f\n  at: 0s\n  for: 3s\n" +
				editedSmallScenario(smallScenarioFault, "<<: [*f, {for: 9s}]\n      disk.delay: {<<: *d, add: 20ms}"),
			want: smallScenario,
		},
		{
			name: "an override changes only one alias of an anchored fault", src: editedSmallScenario(smallScenarioFault, "&f "+smallScenarioFault+"\n    - *f"),
			set: []string{"timeline.faults[0].disk.delay.add=5ms", "network.delay=1ms"},
			want: editedSmallScenario(smallScenarioFault, strings.Replace(smallScenarioFault, "20ms", "5ms", 1)+"\n    - "+smallScenarioFault) +
				"network: {delay: 1ms}",
		},
		{
			name: "variables",
			src: editedSmallScenario("100/s", "${RATE}/s", "nodes: 3", "nodes: ${EMPTY:-3}", "2s", "${UNSET-2s}", "3x",
				"${UNSET:-3}x") + "description: $${RATE} ${ODD}",
			want: editedSmallScenario("100/s", "7/s") + `description: "$${RATE} a: {b, $${RATE}"`,
		},
		{name: "extends", src: "extends: lib/small.yaml", want: smallScenario},
		{
			name: "parent file extends another file", src: "extends: ${UNSET:-lib/middle.yaml}\nname: child\nexpect: null\ntimeline: " +
				"{warmup: 5s}\nworkload: {load: closed}",
			want: strings.Split(editedSmallScenario("small", "child", "warmup: 1s", "warmup: 5s", "{rate: 100/s}",
				"closed\n  mix: {get: 100%}"), "expect")[0] + "network: wan",
		},
		{
			name: "shorthand is merged and operation mix is replaced",
			src:  "extends: lib/middle.yaml\nnetwork: {mtu: 9000}\nworkload: {mix: {put: 100%}}",
			want: editedSmallScenario("{rate: 100/s}", "{rate: 100/s}\n  mix: {put: 100%}") +
				"network: {profile: wan, mtu: 9000}\ndescription: d",
		},
		{
			name: "relative paths of a parent file are rebased", src: "extends: lib/exec.yaml",
			want: editedSmallScenario("{kind: kvserver, nodes: 3}",
				fmt.Sprintf(exec, "./lib/store ./lib/d.txt ./none", "./lib/d.txt"),
				"disk.delay: {on: leader, op: fsync, add: 20ms}",
				`net.delay: {from: n1, trace: "5ms, 7ms", trace_name: d.txt}`),
		},
		{
			name: "child changes the target kind",
			src:  "extends: lib/exec.yaml\ntarget: {kind: kvserver}\ntimeline: {faults: [" + smallScenarioFault + "]}",
			want: smallScenario,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Setenv("RATE", "7")
			t.Setenv("EMPTY", "")
			t.Setenv("ODD", "a: {b, ${RATE}")
			chdirWithFiles(t, "x.yaml", tt.src, "lib/small.yaml", smallScenario, "lib/d.txt", "5ms\n7ms\n",
				"lib/middle.yaml", "extends: small.yaml\ndescription: d\nnetwork: wan\nworkload: {mix: {get: 100%}}",
				"lib/exec.yaml", "extends: small.yaml\ntarget: "+fmt.Sprintf(exec, "./store ./d.txt ./none", "d.txt")+
					"\ntimeline: {faults: [{at: 0s, for: 3s, net.delay: {from: n1, trace: '@d.txt'}}]}")
			got, src, err := Load("x.yaml", tt.set)
			if err != nil {
				t.Fatal(err)
			}
			t.Setenv("RATE", "8")
			t.Chdir(t.TempDir())
			for _, text := range []string{tt.want, string(src)} {
				want, err := Parse([]byte(text), "x.yaml")
				if err != nil {
					t.Fatal(err)
				}
				if diff := cmp.Diff(withoutPositions(want), withoutPositions(got)); diff != "" {
					t.Errorf("%s\n%s", text, diff)
				}
			}
			n, _ := yamldoc.Parse(tt.src)
			if why := schemaViolation(schema, schema, n, ""); why != "" {
				t.Errorf("the schema refuses it: %s", why)
			}
		})
	}
}

// TestErrorsInInheritedFilesAndYAMLAliasesPointAtTheSourceLine covers errors in inherited files, YAML aliases and
// environment variables.
func TestErrorsInInheritedFilesAndYAMLAliasesPointAtTheSourceLine(t *testing.T) {
	bomb := "x-0: &a0 [x, x, x, x]\n"
	for i := range 12 {
		bomb += fmt.Sprintf("x-%d: &a%[1]d [*a%d, *a%[2]d, *a%[2]d, *a%[2]d]\n", i+1, i)
	}
	for _, tt := range [][2]string{
		{
			"extends: lib/wrong.yaml",
			"lib/wrong.yaml:3:22  4 has no unit; write 4s\n     2 | name: wrong\n>    3 | timeline: {baseline: 4}",
		},
		{"extends: lib/broken.yaml", "lib/broken.yaml:2:"},
		{"extends: lib/small.yaml\nseed: x", "x.yaml:2:7  "},
		{"extends: lib/small.yaml\ntarget: {nodes: 1}\ntimeline: {faults: []}", "lib/small.yaml:15:21  there is no f1"},
		{"extends: lib/small.yaml\nseed: 1\nseed: 2", "x.yaml:3:1  duplicate field seed"},
		{"extends: lib/back.yaml", "lib/back.yaml:1:10  extends forms a cycle: x.yaml → lib/back.yaml → x.yaml"},
		{
			"extends: quickstrat",
			`x.yaml:1:10  no such file or built-in scenario: quickstrat — did you mean "quickstart"?`,
		},
		{"extends: lib", "x.yaml:1:10  lib is not a regular file"},
		{"extends: [a, b]", "x.yaml:1:1  extends takes one"},
		{editedSmallScenario("100/s", "${UNSET}"), "x.yaml:6:16  the environment variable UNSET is not set"},
		{
			editedSmallScenario("2s", "${UNSET:?the baseline}"),
			"x.yaml:9:13  the environment variable UNSET is not set — the baseline",
		},
		{editedSmallScenario("2s", "${1}"), "x.yaml:9:13  invalid variable reference"},
		{editedSmallScenario("nodes: 3", "nodes: ${UNSET:-3}, disk: x"), "x.yaml:3:52  "},
		{editedSmallScenario("recovery: 1s", "recovery: *t"), `x.yaml:12:13  unknown anchor "t"`},
		{"x-a: &a [*a]\n" + smallScenario, `x.yaml:1:10  unknown anchor "a"`},
		{"x-a: &a soon\n" + editedSmallScenario("recovery: 1s", "recovery: *a"), `x.yaml:13:13  "soon" is not a duration`},
		{"x-a: &a {count: many}\n" + editedSmallScenario("{count: 10}", "*a"), `x.yaml:1:17  "many" is not a count`},
		{"x-a: &a 1\n" + editedSmallScenario("{count: 10}", "{<<: *a}"), "x.yaml:6:14  << merges mappings"},
		{bomb + smallScenario, "aliases expand to more than"},
	} {
		chdirWithFiles(t, "x.yaml", tt[0], "lib/small.yaml", smallScenario, "lib/back.yaml", "extends: ../x.yaml",
			"lib/broken.yaml",
			"a: 1\nb: 'x",
			"lib/wrong.yaml", "extends: small.yaml\nname: wrong\ntimeline: {baseline: 4}")
		if _, _, err := Load("x.yaml", nil); err == nil || !strings.Contains(filepath.ToSlash(err.Error()), tt[1]) {
			t.Errorf("%.80q: %v\nwant %s", tt[0], err, tt[1])
		}
	}
}

// TestFaultsFromAParentScenarioGetTheLineOfTheExtendsField checks that a fault from a parent file has the line number
// of the "extends" field.
func TestFaultsFromAParentScenarioGetTheLineOfTheExtendsField(t *testing.T) {
	s, err := Parse([]byte("name: mine\nextends: quickstart\nexpect: [linearizable]\ntags: [a]"), "x.yaml")
	if err != nil || s.Timeline.Faults[1].Line != 2 || s.Expect[0].Line != 3 || s.Tags[0] != "a" {
		t.Errorf("Parse = %+v, %v", s, err)
	}
}

// TestEnvironmentVariablesAreNotExpandedInStoreConfigOrKeyNames checks that ${X} is left unchanged in the store's own
// configuration and in the key name of a node selector.
func TestEnvironmentVariablesAreNotExpandedInStoreConfigOrKeyNames(t *testing.T) {
	t.Setenv("X", "1")
	src := editedSmallScenario("{kind: kvserver, nodes: 3}", "{kind: redis, config: {conf: 'a ${X} $${Y'}}",
		"on: leader",
		"on: 'leader of key ${X}'")
	s, stored, err := parse([]byte(src), "x.yaml", nil)
	if err != nil || s.Target.Config["conf"] != "a ${X} $${Y" || s.Timeline.Faults[0].On != "leader of key ${X}" ||
		string(stored) != src {
		t.Errorf("parse = %+v, %v", s, err)
	}
}

func TestSweepFileCanInheritFromAScenarioFile(t *testing.T) {
	const vary = "vary:\n  workload.value: [1k, '${UNSET:-2Ki}']\n  timeline.faults[0].disk.delay.on: [Leader, [n1, " +
		"n2]]\nstanding: TRUE\nrepeats: 2-4\n"
	chdirWithFiles(t, "small.yaml", smallScenario, "sweep.yaml", "extends: small.yaml\n"+vary, "wrong.yaml",
		"extends: small.yaml\nvary: {seed: [1, x]}")
	first, err := LoadSweep("sweep.yaml", []string{"seed=5"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := LoadSweep("wrong.yaml", nil); err == nil || !strings.HasPrefix(err.Error(), "wrong.yaml:2:18  ") {
		t.Errorf("LoadSweep = %v", err)
	}
	chdirWithFiles(t, "stored.yaml", string(first.Source))
	again, err := LoadSweep("stored.yaml", []string{"seed=5"})
	if err != nil || again.Hash != first.Hash {
		t.Fatalf("the stored sweep: %v\n%s", err, first.Source)
	}
	for _, s := range []*Sweep{first, again} {
		levels := slices.Concat(s.Factors[0].Levels, s.Factors[1].Levels)
		if !slices.Equal(levels, []string{"1kB", "2KiB", "leader", "[n1, n2]"}) || !s.Standing ||
			s.Repeats != (Repeats{2, 4}) {
			t.Errorf("levels %q of %+v", levels, s)
		}
		sc, _, err := s.Scenario([]string{"2KiB", "[n1, n2]"})
		if err != nil || sc.Workload.Value != 2048 || sc.Timeline.Faults[0].On != "n1,n2" || sc.Seed != 5 {
			t.Errorf("Scenario = %+v, %v", sc, err)
		}
	}
	s := decodedSchema(t)
	for src, valid := range map[string]bool{
		smallScenario + vary: true, smallScenario + "repeats: 3": false,
		smallScenario + vary + "search: maybe": false,
	} {
		if n, _ := yamldoc.Parse(src); (schemaViolation(s, s, n, "") == "") != valid {
			t.Errorf("the schema says %q of\n%s", schemaViolation(s, s, n, ""), src)
		}
	}
}

func TestScenarioNeedsNoTimelineIfItOnlyStartsACluster(t *testing.T) {
	chdirWithFiles(t, "x.yaml", "target: {nodes: 5}")
	if _, _, err := Load("x.yaml", nil); err == nil {
		t.Error("Load accepts a file without a timeline")
	}
	for file, set := range map[string][]string{"x.yaml": nil, "": {"target.nodes=5"}} {
		s, src, err := LoadCluster(file, set)
		if err != nil || s.Target.Nodes != 5 {
			t.Fatalf("LoadCluster(%q) = %+v, %v", file, s, err)
		}
		if _, err := Parse(src, file); err != nil {
			t.Error(err)
		}
	}
}

// FuzzFlatten checks that a valid file parses to the same scenario before and after its aliases, parent files and
// variables are expanded. It also checks that every error has a position.
func FuzzFlatten(f *testing.F) {
	f.Add("extends: quickstart\nname: x\ntimeline: {baseline: ${UNSET:-1min}}\ndescription: \"$${a} " +
		"\\t\\\"\"\ntags: [null1, 'no']")
	f.Add("x-d: &d {on: [n1, n2], add: .5s}\n" + editedSmallScenario("{on: leader, op: fsync, add: 20ms}", "{<<: *d}"))
	f.Add("extends: steady\ntarget: {kind: exec, command: 'a ${B} -c', port: 1, client: redis, files: {'run/a " +
		"b': \"x\\ny\"}}")
	f.Fuzz(func(t *testing.T, src string) {
		doc, errs := openDocument([]byte(src), "x.yaml")
		if errs == nil {
			doc.treeDiffersFromText, doc.hasExternalInput = true, true
			s, flat, err := doc.load(nil, nil)
			if errs, _ = err.(Errors); err == nil {
				again, err := Parse(flat, "x.yaml")
				if err != nil {
					t.Fatalf("%v\n%s", err, flat)
				}
				if diff := cmp.Diff(withoutPositions(s), withoutPositions(again)); diff != "" {
					t.Fatalf("%s\n%s", flat, diff)
				}
			}
		}
		for _, e := range errs {
			if e.Line < 1 || e.Col < 1 || e.File == "" {
				t.Fatalf("%#v", e)
			}
		}
	})
}
