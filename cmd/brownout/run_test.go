package main

import (
	"testing"

	"brownout/internal/plan"
)

func TestRunDirCleansOutPath(t *testing.T) {
	for out, want := range map[string]string{"x/../y": "y", "./y/": "y", "/a/../b": "/b"} {
		if dir, _ := runDir(&plan.Plan{Scenario: "s"}, runOptions{out: out}, false, 1); dir != want {
			t.Errorf("--out %s is %s, want %s", out, dir, want)
		}
	}
}
