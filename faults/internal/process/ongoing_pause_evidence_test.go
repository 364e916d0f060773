package process

import (
	"testing"
	"time"

	"brownout/faults/internal/liveness"
)

func TestOngoingPauseMustBeSeenAndUnbroken(t *testing.T) {
	at := func(ms int64) time.Time { return time.UnixMilli(ms) }
	stop := func(from, to int64) liveness.Absence {
		return liveness.Absence{SeenBefore: at(from), First: at(from + 1), Last: at(to)}
	}
	resumed := func(ms int64) liveness.Absence {
		a := stop(-2, ms-1)
		a.SeenAfter = at(ms)
		return a
	}

	for _, tt := range []struct {
		name         string
		lastSeen     int64
		stop         liveness.Absence
		yes, unknown bool
	}{
		{"stopped", -2, stop(-2, 199), true, false},
		{"stopped just in time", 50, stop(50, 199), true, false},
		{"stopped too late", 51, stop(51, 199), false, false},
		{"resumed at the end", 210, resumed(200), true, false},
		{"resumed too early", 210, resumed(199), false, false},
		{"never stopped", 199, liveness.Absence{}, false, false},
		{"only an earlier pause", -1, resumed(-1), false, true},
		{"never sampled", -2, liveness.Absence{}, false, true},
	} {
		s := ongoingPauseSamples{From: at(0), To: at(200), Nodes: []stoppedNode{{"n1", at(tt.lastSeen), tt.stop}}}
		if _, answer, err := judgeOngoingPause(s, nil); answer.Yes != tt.yes || (err != nil) != tt.unknown {
			t.Errorf("%s: %+v, %v", tt.name, answer, err)
		}
	}
}

func TestOngoingPauseSaysIfItOnlyEmulatesAGCPause(t *testing.T) {
	stop := liveness.Absence{First: time.Unix(1, 0), Last: time.Unix(3, 0)}
	for emulated, want := range map[bool]string{false: "paused for 2s", true: "emulated by stopping the process: paused for 2s"} {
		s := ongoingPauseSamples{From: stop.First, To: stop.Last, Emulated: emulated, Nodes: []stoppedNode{{Stop: stop}}}
		reading, answer, _ := judgeOngoingPause(s, nil)
		if answer.Why != want || (reading.Values["emulated"] == true) != emulated {
			t.Errorf("got %q and %v, want %q", answer.Why, reading.Values, want)
		}
	}
}
