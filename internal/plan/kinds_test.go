package plan

import "testing"

func TestEveryMitigationHasAUniqueNameAndDocumentation(t *testing.T) {
	seen := map[string]bool{}
	for _, k := range FixKinds {
		if _, fault := LookupKind(k.Name); fault || seen[k.Name] || k.Doc == "" || k.Mechanism == "" || k.Probe == "" ||
			k.Example == "" {
			t.Errorf("fix %s: twice, named like a fault, or without words", k.Name)
		}
		seen[k.Name] = true
	}
	for kind := range limitParamByFaultKind {
		if p, ok := LimitParamOf(kind); !ok || p.Worse != LowerIsWorse {
			t.Errorf("%s has no limit that a fix could raise", kind)
		}
	}
}

func TestFaultKindsAreUniqueAndDocumented(t *testing.T) {
	seen := map[string]bool{}
	for _, k := range Kinds {
		if k.Doc == "" || k.Mechanism == "" || k.Probe == "" || seen[k.Name] {
			t.Errorf("kind %s: twice, or without words", k.Name)
		}
		if len(Providers[k.Name]) == 0 {
			t.Errorf("kind %s: no providers in providers.go", k.Name)
		}
		seen[k.Name] = true
		if got, ok := LookupKind(k.Name); !ok || got.Name != k.Name {
			t.Errorf("KindNamed(%q) = %q, %v", k.Name, got.Name, ok)
		}
		for _, p := range k.Params {
			if p.Doc == "" || (p.Type == Word && p.Words == nil) {
				t.Errorf("%s %s: no doc, or a word without words", k.Name, p.Name)
			}
		}
	}
}

func TestParamsAccessorsAcceptIntegersAndJSONFloats(t *testing.T) {
	p := Params{"add_ns": int64(20e6), "percent": 12.5, "op": "fsync", "one_way": true}
	q := Params{"add_ns": 20e6, "percent": 12.5, "op": "fsync", "one_way": true}
	for _, x := range []Params{p, q} {
		if x.Duration("add") != 20e6 || x.Float("percent") != 12.5 || x.String("op") != "fsync" || !x.Bool("one_way") ||
			x.Has("jitter") {
			t.Errorf("%v does not read back", x)
		}
	}
}
