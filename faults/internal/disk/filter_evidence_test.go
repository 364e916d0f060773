package disk

import (
	"testing"
	"time"
)

func TestFileThatDoesNotMatchMustBeUnaffected(t *testing.T) {
	control := func(delay, measured time.Duration, p probeSamples) filterSamples {
		return filterSamples{
			Matching: verified, Glob: "*.wal", MinDelay: delay, Measured: measured,
			Controls: []controlFile{{probeSamples: p, BaselineP10: ms}},
		}
	}
	slower := func(delay time.Duration, n int, added time.Duration) filterSamples {
		return control(delay, sec, probe(succeeded(n, ms+added)))
	}
	checkFault(t, judgeFilter, nil, []row[filterSamples]{
		{
			"unaffected", slower(40*ms, 3, 0),
			yes("verified; on a file that matches *.wal, while 3 operations").
				with(values{"other_files_n": 3, "down_ns": int64(7)}),
		},
		{"failed", control(0, sec, probe(failed(1), succeeded(5, ms))), no("does not match *.wal failed: EIO")},

		{"three quarters of the delay", slower(40*ms, 3, 30*ms), yes("")},
		{"more of the delay", slower(40*ms, 3, 30*ms+1), no("took 30ms longer")},
		{"at the floor", slower(ms, 3, 2*ms), yes("")},
		{"above the floor", slower(ms, 3, 2*ms+1), no("took 2ms longer")},
		{"too few to show a delay", slower(40*ms, 2, 40*ms), yes("")},
		{"slow under a fault without delay", slower(0, 3, 40*ms), yes("")},

		{"stalled for half of the time", control(0, sec, blockedFor(500*ms)), yes("")},
		{"stalled for longer", control(0, sec, blockedFor(501*ms)), no("is blocked")},
		{"stalled at the floor", control(0, 300*ms, blockedFor(250*ms)), yes("")},
		{"stalled above the floor", control(0, 300*ms, blockedFor(251*ms)), no("is blocked")},
		{"stalled after a success", control(0, sec, probeSamples{Ops: succeeded(1, ms), InFlight: sec}), yes("")},
	})
}
