package main

import (
	"strings"
	"testing"
)

const (
	failingSubtestEvents = `{"Action":"run","Package":"p","Test":"TestA"}
{"Action":"run","Package":"p","Test":"TestA/a+b"}
{"Action":"output","Package":"p","Test":"TestA/a+b","Output":"    a_test.go:1: 3, want 2\n"}
{"Action":"fail","Package":"p","Test":"TestA/a+b"}
{"Action":"run","Package":"p","Test":"TestA/c"}
{"Action":"pass","Package":"p","Test":"TestA/c"}
{"Action":"fail","Package":"p","Test":"TestA"}
`
	failingPackageEvents = `{"Action":"output","Package":"p","Output":"FAIL\n"}
{"Action":"fail","Package":"p"}
`
)

func TestExitCodeIsZeroOnlyIfTestsRanAndNoneFailed(t *testing.T) {
	const (
		passes = `{"Action":"pass","Package":"p","Test":"TestA"}` + "\n"
		skips  = `{"Action":"skip","Package":"p","Test":"TestB"}` + "\n"
		hangs  = `{"Action":"output","Package":"p","Test":"TestB","Output":"panic: timed out"}` + "\n"
		typo   = `{"Action":"build-output","ImportPath":"p","Output":"undefined: x"}` + "\n"
	)
	for _, tt := range []struct {
		name, in string
		want     int
		prints   string
	}{
		{"a pass and a skip", passes + skips, exitPassed, "SKIPPED 1"},
		{"only skips", skips, exitFailed, "0 passed"},
		{"a failure", failingSubtestEvents + failingPackageEvents, exitFailed, "3, want 2"},
		{"a test that fails and later passes", failingSubtestEvents + passes, exitFailed, "FAILED ===\np TestA/a+b"},
		{"a test that never ends", passes + hangs + failingPackageEvents, exitFailed, "timed out"},
		{"a build error", passes + typo + failingPackageEvents, exitFailed, "undefined: x"},
		{"an error from the go command", passes + "go: no module\n", exitFailed, "no module"},
	} {
		var out strings.Builder
		got := exitCode(summarize(strings.NewReader(tt.in), &out))
		if got != tt.want || !strings.Contains(out.String(), tt.prints) {
			t.Errorf("%s: exit code %d, want %d and %q in\n%s", tt.name, got, tt.want, tt.prints, &out)
		}
	}
}

func TestSkipsAreGroupedByReason(t *testing.T) {
	skip := func(pkg, test, reason string) string {
		event := `{"Package":"` + pkg + `","Test":"` + test + `","Action":`
		return event + `"output","Output":"    a_test.go:7: ` + reason + `"}` + "\n" + event + `"skip"}` + "\n"
	}
	events := skip("brownout/q", "TestA", "needs netem") + skip("brownout/q", "TestB", "needs root") +
		skip("brownout/p", "TestC", "needs root") + skip("brownout/p", "TestD", "needs root")
	const want = `
=== SKIPPED 4 tests on this host ===
   3 in 2 packages: needs root
   1 in q: needs netem

0 passed, 0 failed, 4 skipped
`
	var out strings.Builder
	if _, err := summarize(strings.NewReader(events), &out); err != nil || out.String() != want {
		t.Errorf("printed%s(error %v), want%s", &out, err, want)
	}
}
