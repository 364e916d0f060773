package main

import (
	"slices"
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
	view := &liveView{model: tui.New(p, ""), caption: caption}

	for height, want := range map[int]bool{24: true, 20: true, 19: false} {
		screen := (&teaModel{liveView: view, width: 80, height: height}).View().Content
		if strings.HasPrefix(screen, caption) != want || strings.Count(screen, "\n") != height-1 {
			t.Errorf("want %d lines, with the introduction: %t\n%s", height, want, screen)
		}
	}
}

func TestDemoLeavesOutAndNamesAFaultThatTheHostLacks(t *testing.T) {
	all := []string{"net.delay", "net.rate", "cpu.quota", "disk.delay", "gc.pause"}
	for _, lacking := range append([]string{""}, all...) {
		overrides, note := leaveOutUnsupportedFaults(func(kind string) bool { return kind != lacking })
		l, err := loadScenario(demoScenario, runOptions{overrides: overrides}, 0)
		if err != nil {
			t.Fatal(err)
		}

		var got []string
		for _, f := range l.plan.Faults {
			got = append(got, f.Kind)
		}
		want := slices.DeleteFunc(slices.Clone(all), func(kind string) bool { return kind == lacking })
		if !slices.Equal(got, want) || !strings.Contains(note, lacking) || (note == "") != (lacking == "") {
			t.Errorf("without %q: faults %q, note %q", lacking, got, note)
		}
	}
}
