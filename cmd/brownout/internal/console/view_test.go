package console

import (
	"strings"
	"testing"

	"brownout/internal/report/tui"
	"brownout/scenarios"
)

func TestViewKeepsItsCaptionIfThatFits(t *testing.T) {
	s, _, err := scenarios.Load("demo", nil)
	if err != nil {
		t.Fatal(err)
	}
	p, err := scenarios.ResolveBrief(s, 0, "")
	if err != nil {
		t.Fatal(err)
	}
	caption := strings.Repeat("an introduction\n", 4)
	view := &LiveView{model: tui.New(p, ""), Caption: caption}

	for height, want := range map[int]bool{24: true, 20: true, 19: false} {
		screen := (&teaModel{LiveView: view, width: 80, height: height}).View().Content
		if strings.HasPrefix(screen, caption) != want || strings.Count(screen, "\n") != height-1 {
			t.Errorf("want %d lines, with the introduction: %t\n%s", height, want, screen)
		}
	}
}
