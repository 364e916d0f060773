package diagnose

import (
	"testing"

	"brownout/internal/run"
)

func TestWaitAtABreakpointHasTheKindOfItsFunction(t *testing.T) {
	for frames, want := range map[string]string{
		"[request];call;setCommand":                    kindHeld,
		"tokio::runtime::run;store::put":               kindHeld,
		"wal.(*WAL).Save;wal.(*encoder).encode":        kindHeldInCodec,
		"runtime.gcMarkDone;runtime.gcMarkTermination": kindHeldInGC,
		"json.Marshal;runtime.gcStart":                 kindHeldInGC,
	} {
		got := stackKind(frames+";"+run.BreakpointFrame, false)
		if got != want {
			t.Errorf("%s: got %s, want %s", frames, got, want)
		}
	}
}

func TestSleepCountsAsTheWorkThatABreakpointHolds(t *testing.T) {
	asleep := run.RequestWait{State: run.StateBlocked, Why: run.WhyTimer}
	behindSleeper := run.RequestWait{
		State: run.StateBlocked, Why: run.WhyThread, WakerState: run.StateBlocked, WakerWhy: run.WhyTimer,
	}
	for _, tt := range []struct {
		wait    run.RequestWait
		profile nodeProfile
		want    run.State
	}{
		{asleep, nodeProfile{}, run.AsleepInProgram},
		{asleep, nodeProfile{gcSleepShare: 1}, run.InGC},
		{behindSleeper, nodeProfile{}, run.OnLocks},
		{behindSleeper, nodeProfile{codecSleepShare: 1}, run.InCodec},
	} {
		traffic := &clusterTraffic{nodes: map[string]*nodeTraffic{"n1": {profile: tt.profile}}}
		walk := &callGraphWalk{clusterTraffic: traffic, delays: map[delaySite]*siteDelay{}}
		walk.visit([]string{clientEnd, "n1"}, requestTotals{parts: []run.RequestPart{{RequestWait: tt.wait, NS: 5}}}, 1)

		if walk.timeAt(delaySite{tt.want, "n1", ""}) != 5 {
			t.Errorf("%+v: got %v, want %s", tt.wait, walk.delays, tt.want)
		}
	}
}
