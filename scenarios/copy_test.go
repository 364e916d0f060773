package scenarios

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"brownout/internal/plan"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

func writeTempFile(t *testing.T, dir, name, content string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// diffPlans compares the plans of two scenarios, without what identifies their files.
func diffPlans(t *testing.T, a, b *Scenario, opts ...cmp.Option) string {
	t.Helper()
	planOf := func(s *Scenario) *plan.Plan {
		p, err := ResolveBrief(s, s.Seed, "test")
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	isPosition := func(p cmp.Path) bool { return p.Last().String() == ".Line" || p.Last().String() == ".Col" }
	opts = append(opts, cmpopts.IgnoreFields(plan.Plan{}, "File", "SHA256"), cmp.FilterPath(isPosition, cmp.Ignore()))
	return cmp.Diff(planOf(a), planOf(b), opts...)
}

func awkwardText(rng *rand.Rand) string {
	parts := []string{
		"\n", "\n", "\n\n", "\r\n", " ", "  ", "\t", "#", " # c", "${", "${X}", "$${", "$", "&a", "*a", "<<", ": ",
		"- ", "---", "...", "|", ">", `"`, "'", `\`, "[", "}", ",", "null ", "~", "1e3", "é", "\u2028", "\x01",
		"word", "word", "timeline: x", " ./copy.go",
	}
	text := ""
	for range 1 + rng.IntN(6) {
		text += parts[rng.IntN(len(parts))]
	}
	return text
}

func TestAnyTextSurvivesBeingWritten(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		inner := spec.MappingNode(spec.ScalarEntry("a", awkwardText(rng)), spec.ScalarEntry(awkwardText(rng), "b"))
		list := &yamldoc.Node{Kind: yamldoc.List, Items: []*yamldoc.Node{inner, spec.ScalarNode(awkwardText(rng))}}
		want := spec.MappingNode(yamldoc.Entry{Key: "list", Value: list}, spec.ScalarEntry("last", awkwardText(rng)))
		text := yamldoc.Comment(awkwardText(rng)) + want.Readable()
		if got, err := yamldoc.Parse(yamldoc.Normalize([]byte(text))); err != nil || !got.Equal(want) {
			t.Fatalf("%v: %s was written as\n%s", err, want.FormatInline(), text)
		}
	}
}

func TestStoredAndCopiedScenariosLoadToTheSamePlan(t *testing.T) {
	const format = `version: 1
name: x
description: %s
target: {kind: exec, port: 80, command: sleep 9}
workload:
  requests:
    - path: /mail
      body: |
        Subject: ./copy.go

        # no comment
          {id}
timeline: {baseline: 1s, faults: [{at: 0s, for: 1s, name: freeze, process.pause: {on: n1}}]}
`
	rng := rand.New(rand.NewPCG(3, 4))
	for i := range 30 {
		text := awkwardText(rng)
		quoted := strconv.Quote(strings.ReplaceAll(text, "${", "$${"))
		file := fmt.Sprintf(format, quoted)
		switch i % 3 {
		case 1:
			file = strings.ReplaceAll(file, "\n", "\r\n")
		case 2:
			file = "x-a: &a " + quoted + "\n" + fmt.Sprintf(format, "*a")
		}

		set := []string{"seed=7", "description=" + awkwardText(rng), "description=${X}" + text}
		want, stored, err := parse([]byte(file), "x.yaml", set[:1+rng.IntN(3)])
		if err != nil {
			t.Fatal(err)
		}
		copied, err := Copy(stored, ".", "out", awkwardText(rng))
		if err != nil {
			t.Fatal(err)
		}

		for _, written := range [][]byte{stored, copied} {
			got, err := Parse(written, "y.yaml")
			if err != nil {
				t.Fatalf("%v\n%s", err, written)
			}
			if diff := diffPlans(t, want, got); diff != "" {
				t.Fatalf("%s\n%s", diff, written)
			}
		}
	}
}

func TestCopyRewritesOnlyThePathsOfFiles(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a.py", "bin/db", "redis", "my dir/b"} {
		writeTempFile(t, dir, name, "")
	}
	// ^ marks a path that starts with ./, and % one that does not.
	for _, text := range []string{
		`target: {command: "%bin/db ^a.py ./absent --dir=./bin a.py '^my dir/b'", client: [python, ^my dir/b]}`,
		`target: {file: %c.yaml, images: [%redis, db=%db.tar], client: redis, env_fallback: %.env=%.env.dist}`,
		`target: {groups: {a: {init: "cd /\n^a.py --in=^redis | cat", files: {run: sh ./a.py}, env: {A: ./a.py}}}}`,
		`target: {setup: [^a.py x], actions: {leader.move: ^a.py}, tls: {ca: /ca.crt, cert: %a.crt}}`,
		`{workload: {command: bench --in=./a.py, requests: [{body: see ./a.py}]}, workdir: %bin}`,
		`{checks: [python ./a.py, {on: n1, command: cat a.py ^a.py}], workdir: /srv}`,
		`timeline: {faults: [{net.delay: {trace: "@%t.csv"}}], actions: [{node.restart: {command: ^bin/db}}]}`,
	} {
		source := strings.NewReplacer("^", "./", "%", "").Replace(text)
		want, _ := yamldoc.Parse(strings.NewReplacer("^", "../", "%", "../").Replace(text))
		got, err := Copy([]byte(source), dir, filepath.Join(dir, "out"), "")
		if err != nil || string(got) != want.Readable() {
			t.Errorf("%v: got\n%swant\n%s", err, got, want.Readable())
		}
	}
}

func TestCopyRunsItsLoadToolAndChecksInTheOriginalDirectory(t *testing.T) {
	for _, field := range []string{"workload: {command: make load}", "checks: [make verify]"} {
		copied, err := Copy([]byte("version: 1\nname: x\ntimeline: {baseline: 1s}\n"+field), ".", "hunts/1", "")
		if err != nil {
			t.Fatal(err)
		}
		s, err := Parse(copied, "hunts/1/found-1.yaml")
		if err != nil {
			t.Fatal(err)
		}
		if p, err := Resolve(s, 1, "test"); err != nil || p.WorkDir != "../.." {
			t.Errorf("%v: want the workdir ../.. for\n%s", err, copied)
		}
	}
}

func TestCopyHoldsNoSecretsAndLoadsWithThoseOfTheOriginal(t *testing.T) {
	for _, password := range []string{"horse-staple-91", "${db_password:-horse-staple-92}"} {
		dir := t.TempDir()
		original := writeTempFile(t, dir, "x.yaml",
			"version: 1\nname: x\ntarget: {kind: redis, auth: {password: "+password+"}}\n")
		want, source, err := LoadForSearch(original, nil)
		if err != nil {
			t.Fatal(err)
		}
		copied, err := Copy(source, dir, dir, "")
		if err != nil || strings.Contains(string(copied), "horse") {
			t.Fatalf("%v\n%s", err, copied)
		}

		if header, _, _ := strings.Cut(string(copied), "\n"); !strings.HasSuffix(strings.ToLower(header), "password") {
			t.Errorf("the header does not name the variable:\n%s", copied)
		}

		got, _, err := LoadCopy(writeTempFile(t, dir, "y.yaml", string(copied)), original, nil)
		if err != nil {
			t.Fatal(err)
		}
		if diff := diffPlans(t, want, got); diff != "" {
			t.Error(diff)
		}
	}
}

func TestCopyBelowASymlinkWorksByBothPaths(t *testing.T) {
	dir := t.TempDir()
	link, resolved := filepath.Join(dir, "link"), filepath.Dir(writeTempFile(t, dir, "a/b/c/file", ""))
	if err := os.Symlink(resolved, link); err != nil {
		t.Fatal(err)
	}
	copied, err := Copy([]byte("workdir: src"), dir, filepath.Join(link, "out"), "")
	if err != nil {
		t.Fatal(err)
	}

	root, _ := yamldoc.Parse(string(copied))
	for _, base := range []string{link, resolved} {
		if got := filepath.Join(base, "out", root.Find("workdir").Text); got != filepath.Join(dir, "src") {
			t.Errorf("from %s, the workdir is %s", base, got)
		}
	}
}

func TestSourceOfABuiltinLoadsToTheSamePlan(t *testing.T) {
	// One has a password, one a parent, and one a variable of the shell.
	for _, name := range []string{"etcd-14571", "etcd-20418", "sentinel-slow-dns"} {
		want, source, err := LoadBuiltin(name, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := Parse(source, name+".yaml"); err != nil {
			t.Error(err)
		} else if diff := diffPlans(t, want, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}
