package scenariotest

import (
	"runtime/debug"
	"testing"
)

func TestReproduceCommandSelectsOneSubtestOfTheSameBuild(t *testing.T) {
	build := debug.BuildInfo{
		Path:     "example.com/kv.test",
		Settings: []debug.BuildSetting{{Key: "-race", Value: "true"}, {Key: "-tags", Value: "e2e"}},
	}
	got := goTestCommand(build, true, "-run", exactPattern("TestX/a+b_(1)"))
	want := `go test -exec sudo -race -tags e2e -count=1 -run '^TestX$/^a\+b_\(1\)$' example.com/kv`
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
