package main

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"brownout/internal/analysis/expect"
	"brownout/internal/campaign/sweep"
	"brownout/internal/history"
	"brownout/scenarios"
)

// page is one of docs/, or the README.
func page(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("../..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

var block = regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```$")

// examples are a page's blocks of a language.
func examples(t *testing.T, name, language string) (all []string) {
	t.Helper()
	for _, m := range block.FindAllStringSubmatch(page(t, name), -1) {
		if m[1] == language {
			all = append(all, m[2])
		}
	}
	if all == nil {
		t.Fatalf("%s has no examples in %s", name, language)
	}
	return all
}

var (
	quoted = regexp.MustCompile("`([^`]+)`")
	// call is what follows the program's name, up to a comment, a description or what a shell does next.
	call = regexp.MustCompile(`(?:^|[\s/])brownout ([a-z].*?)(?:$|  | [|>#/] |;|&&|\|\|)`)
	name = regexp.MustCompile(`^[a-z][a-z0-9-]*$`)
)

// TestDocsShowCommandsThatExist looks for every command and flag that a page shows, and for
// the built-in scenarios that it runs.
func TestDocsShowCommandsThatExist(t *testing.T) {
	docs, err := filepath.Glob("../../docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	calls := 0
	for _, doc := range append(docs, "../../README.md", "../../docs/README.md") {
		doc = strings.TrimPrefix(doc, "../../")
		fenced := false
		for i, line := range strings.Split(page(t, doc), "\n") {
			var code []string
			switch {
			case strings.HasPrefix(line, "```"):
				fenced = !fenced
			case fenced || strings.HasPrefix(line, "    "):
				code = []string{line}
			default:
				for _, m := range quoted.FindAllStringSubmatch(line, -1) {
					code = append(code, m[1])
				}
			}
			for _, c := range code {
				if m := call.FindStringSubmatch(c); m != nil && !strings.Contains(c, "git clone") {
					calls++
					if err := exists(strings.Fields(m[1])); err != nil {
						t.Errorf("%s:%d: brownout %s: %v", doc, i+1, m[1], err)
					}
				}
			}
		}
	}
	if calls < 40 {
		t.Errorf("only %d commands were found", calls)
	}
}

// exists looks for a command and for the flags behind it, whose values may be missing.
func exists(words []string) error {
	if words[0] == "kvserver" { // a program of its own, whose flags its own test knows
		return nil
	}
	cmd, args, err := rootCommand().Find(words)
	if err != nil {
		return err
	}
	cmd.InitDefaultHelpFlag()
	named := cmd.Name() == "run" || cmd.Name() == "test"
	for _, w := range args {
		flag, _, _ := strings.Cut(strings.Trim(w, "[]"), "=")
		switch {
		case flag == "--":
			return nil
		case strings.HasPrefix(flag, "--") && cmd.Flag(flag[2:]) == nil,
			strings.HasPrefix(flag, "-") && len(flag) == 2 && cmd.Flags().ShorthandLookup(flag[1:]) == nil:
			return fmt.Errorf("there is no flag %s", flag)
		case strings.HasPrefix(flag, "-"):
			named = false // what follows may be a flag's value
		case named && name.MatchString(w):
			if _, _, err := scenarios.Load(w, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// TestDocsScenariosCanBeRead parses the README's scenario, also with the expectations of
// docs/reference/scenario.md, and each word of that page's table of sentences in a sentence.
func TestDocsScenariosCanBeRead(t *testing.T) {
	whole := examples(t, "README.md", "yaml")[0]
	before, rest, _ := strings.Cut(whole, "expect:\n")
	_, after, found := strings.Cut(rest, "seed:")
	if !found {
		t.Fatalf("the README's scenario has another order:\n%s", whole)
	}
	all := []string{whole}
	head, _, _ := strings.Cut(whole, "timeline:\n")
	for _, e := range examples(t, "docs/reference/scenario.md", "yaml") {
		switch {
		case strings.HasPrefix(e, "expect:\n"):
			e = before + e + "seed:" + after
		case strings.HasPrefix(e, "timeline:\n"):
			e = head + e + "seed:" + after
		}
		if strings.HasPrefix(e, "timeline:\n") {
			e = "version: 1\nname: example\n" + e
		}
		all = append(all, e)
	}
	for _, text := range all {
		if _, err := scenarios.Parse([]byte(text), "example"); err != nil {
			t.Errorf("%v", err)
		}
	}
	forms := map[string][]string{ // one of them must fit
		"METRIC, times": {"%s < 20ms"}, "METRIC, counts": {"%s = 0", "%s > 500/s"}, "METRIC, recovery": {"%s < 5s"},
		"kinds of operations": {"p99(%s) < 3x baseline"}, "one shard only": {"%s > 1ms"},
		"FAULT": {"errors during %s = 0"}, "PHASE": {"errors in %s = 0"}, "COMPARISON": {"errors %s 0"},
	}
	for _, row := range strings.Split(page(t, "docs/reference/scenario.md"), "\n") {
		cells := strings.Split(row, " | ")
		part := strings.TrimPrefix(cells[0], "| ")
		for _, m := range quoted.FindAllStringSubmatch(row, -1) {
			var err error
			for _, form := range forms[part] {
				if _, err = expect.Parse(fmt.Sprintf(form, m[1])); err == nil {
					break
				}
			}
			if err != nil {
				t.Errorf("%s: %v", part, err)
			}
		}
		delete(forms, part)
	}
	for missing := range forms {
		t.Errorf("the table of sentences has no row %q", missing)
	}
}

func TestDocsSweepsCanBeRead(t *testing.T) {
	all := examples(t, "docs/automate/compare.md", "yaml")
	for _, name := range []string{"leader-disk", "leader-disk-grid", "zones", "saturation", "xinda-zones-delay", "xinda-zones-loss"} {
		all = append(all, page(t, "docs/sweep/"+name+".yaml"))
	}
	for i, text := range all {
		file := filepath.Join(t.TempDir(), "sweep.yaml")
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		s, err := scenarios.LoadSweep(file, nil)
		if err == nil {
			_, err = sweep.New(s, sweep.Shard{}, 1000)
		}
		if err != nil {
			t.Errorf("example %d: %v", i+1, err)
		}
	}
}

// TestDocsOperationIsOne reads the operation that docs/start/results.md shows, and wants it written alike.
func TestDocsOperationIsOne(t *testing.T) {
	for _, text := range examples(t, "docs/start/results.md", "json") {
		if !strings.Contains(text, `"op":`) {
			continue // of another file
		}
		ops, err := history.ReadAll(strings.NewReader(text))
		if err != nil || len(ops) != 1 {
			t.Fatalf("%d operations, %v", len(ops), err)
		}
		if got := string(history.AppendJSON(nil, &ops[0])); strings.TrimSpace(got) != strings.TrimSpace(text) {
			t.Errorf("written as %s, shown as %s", got, text)
		}
	}
}

var (
	link    = regexp.MustCompile(`\]\(([^):#]*)(?:#([^)]*))?\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notSlug = regexp.MustCompile(`[^\pL\pN_ -]`)
)

// TestDocsLinksResolve follows every relative link and anchor, and requires every page to be in the index.
func TestDocsLinksResolve(t *testing.T) {
	docs := os.DirFS("../..")
	pages, _ := fs.Glob(docs, "docs/*/*.md")
	for _, name := range pages {
		if !strings.Contains(page(t, "docs/README.md"), "("+strings.TrimPrefix(name, "docs/")+")") {
			t.Errorf("docs/README.md does not list %s", name)
		}
	}
	pages = append(pages, "README.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "docs/README.md", "docs/README.md#glossary")
	for _, name := range pages {
		for _, m := range link.FindAllStringSubmatch(block.ReplaceAllString(page(t, name), ""), -1) {
			file := name
			if m[1] != "" {
				file = path.Join(path.Dir(name), m[1])
			}
			if _, err := fs.Stat(docs, file); err != nil {
				t.Errorf("%s links to %s, which does not exist", name, file)
				continue
			}
			anchor := func(h []string) bool {
				return strings.ReplaceAll(notSlug.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-") == m[2]
			}
			if m[2] != "" && !slices.ContainsFunc(heading.FindAllStringSubmatch(page(t, file), -1), anchor) {
				t.Errorf("%s links to #%s, which %s lacks", name, m[2], file)
			}
		}
	}
}
