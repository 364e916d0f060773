package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A fakeHost reports a given noise before each test, and during the last of two tests.
type fakeHost struct {
	before, duringSecond error
	tests                int
}

func (h *fakeHost) awaitQuiet() error { return h.before }

func (h *fakeHost) checkQuietDuring(work func()) error {
	work()
	h.tests++
	if h.tests == 2 {
		return h.duringSecond
	}
	return nil
}

func TestResultsOnANoisyHostAreNotMeasured(t *testing.T) {
	const script = `#!/bin/sh
echo '{"Action":"'$1'","Package":"p","Test":"TestAccuracyA"}'
[ "$1 $BROWNOUT_ACCURACY" = "pass 1" ]
`
	fakeGo := filepath.Join(t.TempDir(), "go")
	if err := os.WriteFile(fakeGo, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GO", fakeGo)

	noise := errors.New("a compiler")
	for _, tt := range []struct {
		name          string
		first, second string
		host          fakeHost
		want          int
		prints        string
	}{
		{"passes on a quiet host", "pass", "pass", fakeHost{}, exitPassed, "2 passed"},
		{"a failure on a quiet host", "pass", "fail", fakeHost{}, exitFailed, "1 failed"},
		{"never quiet", "pass", "pass", fakeHost{before: noise}, exitNotMeasured, "2 remaining tests: a compiler"},
		{"noise during a pass", "pass", "pass", fakeHost{duringSecond: noise}, exitNotMeasured, "1 passed"},
		{"noise during a failure", "pass", "fail", fakeHost{duringSecond: noise}, exitNotMeasured, "0 failed"},
		{"noise after a failure", "fail", "pass", fakeHost{duringSecond: noise}, exitFailed, "not measured"},
	} {
		var out strings.Builder
		got := runAccuracyTests(&out, nil, []goTestCall{{tt.first}, {tt.second}}, &tt.host)
		if got != tt.want || !strings.Contains(out.String(), tt.prints) {
			t.Errorf("%s: exit code %d, want %d and %q in\n%s", tt.name, got, tt.want, tt.prints, &out)
		}
	}
}

func TestNoiseExcludesWhatTheTestsCause(t *testing.T) {
	for stat, want := range map[string]float64{
		"9 (a b) c) S 1 9 9 0 -1 4194304 0 0 0 0 1 2 30 40 20":   73,
		"7 (testgate) S 1 7 7 0 -1 4194304 0 0 0 0 1 2 30 40 20": 0,
		"5 (kworker) I 2 0 0 0 -1 69238880 0 0 0 0 1 2 0 0 20":   0,
		"8 (daemon) Z 1 8 8 0 -1 4194304 0 0 0 0 1 2 30 40 20":   0,
		"1 (init) S 0 1 1 0 -1 4194560 0 0 0 0 1 2 30 40 20":     3,
	} {
		if got := ticksOfOtherProgram(stat, 7); got != want {
			t.Errorf("%s: %v ticks, want %v", stat, got, want)
		}
	}
}
