package summary

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"brownout/internal/report/text"
	"brownout/internal/run"
)

func TestScreenBeginsWithTheVerdictAndWrapsAllButCommands(t *testing.T) {
	longPath := strings.Repeat("d/", 40) + "found 1.yaml"
	longText := strings.Repeat("word ", 100) + "end"
	s := Summary{Verdict: run.Violation, Headline: "stale read", Reason: longText, Sections: []Section{{Rows: []Row{
		{Label: "Guarantee", Text: "\x1b[2J" + longText},
		{Label: "Reproduce", Command: []string{"run", longPath}, NeedsRoot: true},
		{Label: "Evidence", Text: "a detail", IsDetail: true},
	}}}}
	for _, details := range []bool{false, true} {
		var b strings.Builder
		if err := (Screen{Terminal: text.Terminal{Details: details}}).Print(&b, s); err != nil {
			t.Fatal(err)
		}
		got := b.String()
		command := "Reproduce  sudo brownout run '" + longPath + "'\n"
		if !strings.HasPrefix(got, "VIOLATION  stale read") || !strings.Contains(got, command) ||
			strings.Contains(got, "\x1b") {
			t.Errorf("want the verdict first, the whole command and no escape sequence:\n%s", got)
		}
		if strings.Contains(got, "a detail") != details || strings.Contains(got, "end\n") != details {
			t.Errorf("with details = %v:\n%s", details, got)
		}
		for line := range strings.SplitSeq(strings.Replace(got, command, "", 1), "\n") {
			if utf8.RuneCountInString(line) > maxWidth {
				t.Errorf("the line is too wide: %s", line)
			}
		}
	}
}

func TestPageEscapesTextAndLinksOnlyToExistingFiles(t *testing.T) {
	dir := t.TempDir()
	existing := filepath.Join(dir, "a#1.yaml")
	if err := os.WriteFile(existing, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	const markup = "<img src=x>"
	s := Summary{Name: markup, Headline: markup, Reason: markup, Sections: []Section{
		{Title: markup, Rows: []Row{{Text: markup, Link: existing}, {Command: []string{markup}, Link: "gone.yaml"}}},
		{Table: &Table{Caption: markup, Columns: []string{markup}, Rows: [][]string{{markup}}}},
		{Title: "Empty section"},
	}}
	path := filepath.Join(dir, "page.html")
	if err := s.WritePage(path); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for part, want := range map[string]bool{
		`href="./a%231.yaml"`: true, "&lt;img src=x&gt;": true, markup: false,
		"gone.yaml": false, "Empty section": false,
	} {
		if strings.Contains(string(page), part) != want {
			t.Errorf("the page contains %s: %v, want %v", part, !want, want)
		}
	}
}

func TestScreenEndsWithTheFirstStoryAndItsNextSteps(t *testing.T) {
	finding := func(title string) Section {
		return Section{
			Story: &run.Story{Title: title, Steps: []run.StoryStep{{Node: "n1", Text: "exited", IsEvidence: true}}},
			Rows:  []Row{{Label: "Reproduce", Text: "run " + title, IsNextStep: true}, {Label: "Rate", Text: "always"}},
		}
	}
	s := Summary{
		Verdict:  run.Fail,
		Sections: []Section{finding("first"), finding("second"), {Rows: []Row{{Label: "Coverage", Text: "some"}}}},
		Footer:   []Row{{Label: "Report", Text: "hunt.html"}},
	}
	const end = "Coverage   some\n\nStory      first\n✗ 0.000s n1 exited\nReproduce  run first\nReport     hunt.html\n"

	for _, details := range []bool{false, true} {
		var b strings.Builder
		if err := (Screen{Terminal: text.Terminal{Details: details}}).Print(&b, s); err != nil {
			t.Fatal(err)
		}

		got := b.String()
		hasSecondStory := strings.Contains(got, "Story      second")
		if !strings.HasSuffix(got, end) || strings.Count(got, "Reproduce") != 2 || hasSecondStory != details {
			t.Errorf("with details = %t:\n%s", details, got)
		}
	}
}
