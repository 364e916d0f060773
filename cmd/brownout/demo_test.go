package main

import (
	"strings"
	"testing"

	"brownout/internal/report/tui"
)

func TestDemoViewKeepsItsIntroductionIfThatFits(t *testing.T) {
	l, err := loadScenario("quickstart", runOptions{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	view := &liveView{model: tui.New(l.plan, ""), caption: demoIntro}

	for height, want := range map[int]bool{24: true, 20: true, 19: false} {
		screen := (&teaModel{liveView: view, width: 80, height: height}).View().Content
		if strings.HasPrefix(screen, demoIntro) != want || strings.Count(screen, "\n") != height-1 {
			t.Errorf("want %d lines, with the introduction: %t\n%s", height, want, screen)
		}
	}
}
