package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/report/lessons"
	"brownout/internal/run"
)

func TestLiveLearnCommandExplainsEachPhase(t *testing.T) {
	t.Parallel()
	runNetworkLesson(t)
}

func TestAccuracyNetworkLessonPassesAndNamesItsFault(t *testing.T) {
	needs.QuietHost(t)
	narration, res := runNetworkLesson(t)
	checkPassed(t, res)
	checkNarrationShowsSlowNetwork(t, narration)
}

func TestNarrationOfRecordedLessonShowsTheFaultAndItsFix(t *testing.T) {
	t.Parallel()
	dir, res := networkLessonRecording.judge(t)
	events, err := run.ReadEvents(os.DirFS(dir))
	if err != nil {
		t.Fatal(err)
	}

	var narration strings.Builder
	lesson, demo, _ := lessons.Get("network")
	narrator := lessons.StartNarration(&narration, lesson, demo)
	phases := res.Phases
	for _, e := range events {
		// A run does not record its progress reports, so report each phase's latency in the middle of the phase.
		if len(phases) > 0 && e.T > (phases[0].Start+phases[0].End)/2 {
			narrator.RecordLatency(time.Duration(phases[0].Ops["all"].Response.P50))
			phases = phases[1:]
		}
		narrator.Event(e)
	}
	narrator.End(res)

	checkPassed(t, res)
	checkNarrationShowsSlowNetwork(t, narration.String())
	checkHistoryIsCorrect(t, res)
	if fix := res.Fixes[0]; fix.Slow.P50 < 20e6 || fix.Fixed.P50 > fix.Slow.P50/2 {
		t.Errorf("%+v with the delay and %+v after the fix; want 20 ms, and then under half", fix.Slow, fix.Fixed)
	}
}

// runNetworkLesson runs "brownout learn", which must explain the baseline, the fault and the fix, in that order.
func runNetworkLesson(t *testing.T) (narration string, res run.Result) {
	needs.Host(t, needs.Root)
	before, dir := listHostResources(t), t.TempDir()
	narration, stderr, code := runBrownoutIn(t, dir, "learn", "network")
	res, err := run.ReadResult(os.DirFS(filepath.Join(dir, run.StoreDir, "latest")))
	if err != nil || code != res.ExitCode {
		t.Fatalf("exit %d, but the result has %d, %v\n%s", code, res.ExitCode, err, stderr)
	}

	checkContainsInOrder(t, narration, "A SLOW NETWORK", "BASELINE", "is the leader", "→ Median latency is", "FAULT on",
		"the baseline", "FIX", "DIAGNOSIS", "baseline", "fault", "fixed", "Verdict", "brownout diagnose latest")
	checkRunOfCorrectStore(t, res)
	checkHistoryIsCorrect(t, res)
	checkNothingIsLeft(t, before)
	return narration, res
}

func checkNarrationShowsSlowNetwork(t *testing.T, narration string) {
	t.Helper()
	checkContainsInOrder(t, narration, "FAULT on", "x the baseline", "FIX", "DIAGNOSIS", "network on n", "(leader)")
}
