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

// readRepoFile returns the content of a file, given its path from the repository's root.
func readRepoFile(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("../..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

var fencedBlockPattern = regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```$")

// codeBlocks returns the fenced code blocks in the given language from a documentation page.
func codeBlocks(t *testing.T, name, language string) (all []string) {
	t.Helper()
	for _, m := range fencedBlockPattern.FindAllStringSubmatch(readRepoFile(t, name), -1) {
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
	inlineCodePattern = regexp.MustCompile("`([^`]+)`")
	// brownoutCallPattern captures the arguments of a brownout command, up to a comment, a description or a shell
	// operator.
	brownoutCallPattern = regexp.MustCompile(`(?:^|[\s/])brownout ([a-z].*?)(?:$|  | [|>#/] |;|&&|\|\|)`)
	scenarioNamePattern = regexp.MustCompile(`^[a-z][a-z0-9-]*$`)
)

// Every command, flag and built-in scenario that appears in a brownout command line in the documentation must exist.
func TestDocsUseOnlyExistingCommandsAndFlags(t *testing.T) {
	docs, err := filepath.Glob("../../docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	calls := 0
	for _, doc := range append(docs, "../../README.md", "../../docs/README.md") {
		doc = strings.TrimPrefix(doc, "../../")
		fenced := false
		for i, line := range strings.Split(readRepoFile(t, doc), "\n") {
			var code []string
			switch {
			case strings.HasPrefix(line, "```"):
				fenced = !fenced
			case fenced || (strings.HasPrefix(line, "    ") && !strings.Contains(line, "- `")):
				code = []string{line}
			default:
				for _, m := range inlineCodePattern.FindAllStringSubmatch(line, -1) {
					code = append(code, m[1])
				}
			}
			for _, c := range code {
				if m := brownoutCallPattern.FindStringSubmatch(c); m != nil && !strings.Contains(c, "git clone") {
					calls++
					if err := checkCommandExists(strings.Fields(m[1])); err != nil {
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

// checkCommandExists returns an error if words name a command, flag or built-in scenario that does not exist. Flag
// values may be missing.
func checkCommandExists(words []string) error {
	if words[0] == "kvserver" { // kvserver is a separate program, and its own tests cover its flags
		return nil
	}
	cmd, args, err := newRootCommand().Find(words)
	if err != nil {
		return err
	}
	cmd.InitDefaultHelpFlag()
	expectsScenario := cmd.Name() == "run" || cmd.Name() == "test"
	for _, w := range args {
		flag, _, _ := strings.Cut(strings.Trim(w, "[]"), "=")
		switch {
		case flag == "--":
			return nil
		case strings.HasPrefix(flag, "--") && cmd.Flag(flag[2:]) == nil,
			strings.HasPrefix(flag, "-") && len(flag) == 2 && cmd.Flags().ShorthandLookup(flag[1:]) == nil:
			return fmt.Errorf("there is no flag %s", flag)
		case strings.HasPrefix(flag, "-"):
			expectsScenario = false // the next word may be a flag's value instead of a scenario
		case expectsScenario && scenarioNamePattern.MatchString(w):
			if _, _, err := scenarios.Load(w, nil); err != nil {
				return err
			}
		}
	}
	return nil
}
