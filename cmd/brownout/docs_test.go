package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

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
			case fenced || strings.HasPrefix(line, "    ") && !strings.Contains(line, "- `"):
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
