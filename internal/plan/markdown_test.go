package plan

import (
	"bytes"
	"flag"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write docs/reference/faults.md")

const faultsDoc = "../../docs/reference/faults.md"

func TestFaultsDocIsWhatTheVocabularySays(t *testing.T) {
	var b bytes.Buffer
	if err := Markdown(&b); err != nil {
		t.Fatal(err)
	}
	if *update {
		if err := os.WriteFile(faultsDoc, b.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	have, err := os.ReadFile(faultsDoc)
	if err != nil || !bytes.Equal(have, b.Bytes()) {
		t.Errorf("%s differs from internal/plan/kinds_*.go (%v): go test ./internal/plan -update", faultsDoc, err)
	}
}

const scenarioDoc = "../../docs/reference/scenario.md"

func TestScenarioDocHasTheFixes(t *testing.T) {
	have, err := os.ReadFile(scenarioDoc)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, begins := strings.Cut(string(have), "<!-- fixes: ")
	mark, rest, _ := strings.Cut(rest, "\n")
	_, tail, ends := strings.Cut(rest, "<!-- end of fixes -->")
	if !begins || !ends {
		t.Fatalf("%s has no place for the fixes", scenarioDoc)
	}
	want := head + "<!-- fixes: " + mark + "\n\n" + FixesMarkdown() + "\n<!-- end of fixes -->" + tail
	if *update {
		if err := os.WriteFile(scenarioDoc, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(have) != want {
		t.Errorf("%s differs from internal/plan/fixes.go: go test ./internal/plan -update", scenarioDoc)
	}
}

func TestFixesAreWhole(t *testing.T) {
	seen := map[string]bool{}
	for _, k := range FixKinds {
		if _, fault := KindNamed(k.Name); fault || seen[k.Name] || k.Doc == "" || k.Mechanism == "" || k.Probe == "" || k.Example == "" {
			t.Errorf("fix %s: twice, named like a fault, or without words", k.Name)
		}
		seen[k.Name] = true
	}
	for kind := range limits {
		if p, ok := LimitOf(kind); !ok || p.Worse != Lower {
			t.Errorf("%s has no limit that a fix could raise", kind)
		}
	}
}

func TestKindsAreWhole(t *testing.T) {
	seen := map[string]bool{}
	for _, k := range Kinds {
		if k.Doc == "" || k.Mechanism == "" || k.Probe == "" || seen[k.Name] {
			t.Errorf("kind %s: twice, or without words", k.Name)
		}
		if len(Providers[k.Name]) == 0 {
			t.Errorf("kind %s: no providers in providers.go", k.Name)
		}
		seen[k.Name] = true
		if got, ok := KindNamed(k.Name); !ok || got.Name != k.Name {
			t.Errorf("KindNamed(%q) = %q, %v", k.Name, got.Name, ok)
		}
		for _, p := range k.Params {
			if p.Doc == "" || p.Type == Word && p.Words == nil {
				t.Errorf("%s %s: no doc, or a word without words", k.Name, p.Name)
			}
		}
	}
}

func TestParamsReadBackWhatJSONMadeOfThem(t *testing.T) {
	p := Params{"add_ns": int64(20e6), "percent": 12.5, "op": "fsync", "one_way": true}
	q := Params{"add_ns": 20e6, "percent": 12.5, "op": "fsync", "one_way": true}
	for _, x := range []Params{p, q} {
		if x.Duration("add") != 20e6 || x.Float("percent") != 12.5 || x.String("op") != "fsync" || !x.Bool("one_way") || x.Has("jitter") {
			t.Errorf("%v does not read back", x)
		}
	}
}
