package text

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/run"
)

// longStory returns a story whose steps do not fit on one screen. A store has written markup and an escape sequence.
func longStory() *run.Story {
	const s = int64(1e9)
	story := &run.Story{Span: run.Span{Start: s, End: 20 * s}, Title: "stale read", Key: "k"}
	story.FirstLog = &run.LogPlace{File: "nodes/n2/stderr.log", Line: 7}

	write := &run.StoryRequest{Kind: "put", Value: new("v1"), Outcome: "ok", Call: s, Sends: 1}
	story.Steps = []run.StoryStep{{At: 2 * s, Node: "n1", IsEvidence: true, Request: write}}
	for i := range 10 {
		line := &run.StoryLog{Text: fmt.Sprintf("<b>\x1b[2J rank %d %s", i+1, strings.Repeat("word ", 30))}
		story.Steps = append(story.Steps, run.StoryStep{At: int64(i+3) * s, Node: "n2", Rank: i + 1, Log: line})
	}
	read := &run.StoryRequest{Kind: "get", Outcome: "ok", Call: 19 * s, Sends: 1, Finding: run.MissesWrite}
	story.Steps = append(story.Steps, run.StoryStep{At: 20 * s, Node: "n2", IsEvidence: true, Request: read})

	delay := run.StoryPeriod{Span: story.Span, Type: run.FaultPeriod, Fault: &run.StoryFault{ID: "f1", Kind: "disk.delay"}}
	down := run.StoryPeriod{Span: run.Span{Start: 5 * s, End: 6 * s}, Type: run.DownPeriod}
	kill := run.StoryPeriod{Span: down.Span, Type: run.FaultPeriod}
	kill.Fault = &run.StoryFault{ID: "f2", Kind: "power.loss", Nodes: []string{"n1"}, IsOutage: true, IsCrash: true}
	story.Lanes = []run.StoryLane{
		{Node: "n1", Periods: []run.StoryPeriod{down, delay, kill}},
		{Node: "n2", Periods: []run.StoryPeriod{{Span: story.Span, Type: run.LeaderPeriod, Term: 4}, delay}},
	}
	return story
}

func resultWithStory() run.Result {
	return resultWith(run.Violation, "not linearizable", func(r *run.Result) {
		r.Story = longStory()
		r.Reproduce = "brownout run x"
	})
}

func TestLastScreenHasTheStoryAndTheNextStep(t *testing.T) {
	lines := strings.Split(strings.TrimSpace(renderShortForm(t, resultWithStory())), "\n")
	screen := strings.Join(lines[len(lines)-screenRows:], "\n")

	for phrase, want := range map[string]bool{
		"Story      stale read on k":                      true,
		`✗  2.000s n1 put "v1" → ok after 1s`:             true,
		"✗ 20.000s n2 get → no value after 1s, out of":    true,
		"Next       read nodes/n2/stderr.log from line 7": true,
		"rank 8 ":  true,
		"rank 9 ":  false,
		"rank 10 ": false,
		"\x1b":     false,
	} {
		if strings.Contains(screen, phrase) != want {
			t.Errorf("the last screen has %q: %t, want %t:\n%s", phrase, !want, want, screen)
		}
	}
}

func TestEveryFormatHasTheStory(t *testing.T) {
	for format, text := range renderAllFormats(t, resultWithStory()) {
		if format == "github" { // An annotation is one line on the scenario. The job's summary has the story.
			continue
		}
		if !strings.Contains(text, "stale read on k") || !strings.Contains(text, "stderr.log from line 7") {
			t.Errorf("%s lacks the story or the next step:\n%s", format, text)
		}
	}
}

func TestPictureHasALaneForEachNodeAndNoBarCoversAnother(t *testing.T) {
	var lanes []string
	for _, lane := range NewStoryPage(longStory()).Lanes {
		labels := []string{lane.Node}
		for i, bar := range lane.Bars {
			labels = append(labels, bar.Label)
			if bar.left < pictureLeft || bar.right > pictureRight || bar.Y < lane.Top || bar.Y > lane.Top+lane.Height {
				t.Errorf("%+v leaves its lane", bar)
			}
			for _, other := range lane.Bars[:i] {
				if other.Y == bar.Y && max(other.left, bar.left) < min(other.right, bar.right) {
					t.Errorf("%q covers %q", bar.Label, other.Label)
				}
			}
		}
		lanes = append(lanes, strings.Join(labels, "|"))
	}

	want := `n1|down|power.loss|✗ put "v1" → ok; n2|leader, term 4|✗ get → no value; |disk.delay`
	if got := strings.Join(lanes, "; "); got != want {
		t.Errorf("the lanes are\n%s, want\n%s", got, want)
	}
}

func TestPagesOfAViolationShowItsStory(t *testing.T) {
	conflict := run.Conflict{Key: "k", Label: "stale read", Text: "x", Story: longStory()}
	for _, op := range []string{
		`{"op":1,"client":1,"key":"k","kind":"put","value":"v1","outcome":"ok",` +
			`"due_ns":1,"call_ns":1,"return_ns":2,"node":"n1"}`,
		`{"op":2,"client":2,"key":"k","kind":"get","result":null,"outcome":"ok",` +
			`"due_ns":3,"call_ns":3,"return_ns":4,"node":"n2"}`,
	} {
		conflict.Core = append(conflict.Core, []byte(op))
	}
	dir := t.TempDir()
	if err := WriteViolationDiagrams(dir, run.Consistency{Violations: []run.Conflict{conflict}}, nil); err != nil {
		t.Fatal(err)
	}

	for _, tt := range []struct {
		file, phrase string
		count        int
	}{
		{"1.html", "leader, term 4</text>", 1},
		{"1.html", "&lt;b&gt;", 10},
		{"1.html", `class="bars"`, 0},
		{"1.porcupine.html", "n2 leader, term 4", 1},
		{"1.porcupine.html", "power.loss on n1", 1},
		{"1.porcupine.html", "disk.delay", 1},
	} {
		page, err := os.ReadFile(filepath.Join(dir, tt.file))
		if count := strings.Count(string(page), tt.phrase); err != nil || count != tt.count {
			t.Errorf("%s has %q %d times, want %d; error: %v", tt.file, tt.phrase, count, tt.count, err)
		}
	}
}
