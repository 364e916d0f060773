package nemesis

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// TestPeriodicFaultHitsCurrentLeaderAtRequestedInterval kills the leader repeatedly. After each kill, another node wins
// an election.
func TestPeriodicFaultHitsCurrentLeaderAtRequestedInterval(t *testing.T) {
	for _, tt := range []struct {
		name     string
		election time.Duration
		every    time.Duration
		want     []string // expected time and node of each round
		bit      run.Bit
		why      string
	}{
		{
			"elections are short", 1500 * time.Millisecond, 5 * second,
			[]string{"2s n2", "7s n3", "12s n4", "17s n5"},
			run.EffectVerified, "4 of 4 rounds (requested every 5s), measured interval 5s",
		},
		{
			"an election is in progress when a round is due", 3040 * time.Millisecond, 2 * second,
			[]string{"2s n2", "5.35s n3", "8.7s n4", "12.05s n5", "15.4s n1"},
			run.EffectAbsent, "4 of 4 intervals were off",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, begun := newFakeEnv(), time.Now()
				var got []string
				leader, term := 2, uint64(7)
				s.wrapInjection = func(i fault.Injection) fault.Injection {
					got = append(got, fmt.Sprintf("%v n%d", time.Since(begun).Round(10*time.Millisecond), leader))
					go s.setLeader("", term+1)
					leader, term = leader%5+1, term+2
					next, in := fmt.Sprintf("n%d", leader), term
					time.AfterFunc(tt.election, func() { s.setLeader(next, in) })
					return i
				}
				recorder, err := runFaults(t, s, t.Context(), plan.Fault{
					ID: "f1", Kind: "process.crashloop", On: "leader", Follow: "role", Start: 2 * second,
					End:    18 * second,
					Params: plan.Params{"every_ns": int64(tt.every)},
				})
				if err != nil {
					t.Error(err)
				}
				assertEqual(t, "rounds", got, tt.want)
				for _, e := range recorder.events {
					if e.Type == run.FaultMeasured && e.Data["final"] != false &&
						(e.Bit != tt.bit || !strings.Contains(e.Text, tt.why)) {
						t.Errorf("bit: %s, %s; want %s, %s", e.Bit, e.Text, tt.bit, tt.why)
					}
				}
				if words := recorder.summaries(""); !slices.Contains(words, "18s healed") ||
					!strings.HasSuffix(words[len(words)-1], "verified yes") {
					t.Errorf("events = %q", words)
				}
			})
		})
	}
}

// TestRepeatedFaultKeepsItsIntervalWhenTheLeaderMoves covers faults that do not select their nodes again for each
// repetition, and so stay on the same nodes until the role moves. A pause that is in progress at that time is not cut
// short.
func TestRepeatedFaultKeepsItsIntervalWhenTheLeaderMoves(t *testing.T) {
	const ms = int64(time.Millisecond)
	for _, tt := range []struct {
		name, kind     string
		params         plan.Params
		leaderChangeAt time.Duration // when the leader changes, relative to the fault's start
		want           []string      // expected time and node of each injection
	}{
		{"link fault", "net.reset", plan.Params{"every_ns": 3000 * ms}, 1100 * time.Millisecond, []string{"2s n2", "5s n4"}},
		{"the leader moves just before a repetition", "net.reset", plan.Params{"every_ns": 3000 * ms}, 2700 * time.Millisecond, []string{"2s n2", "5.1s n4"}},
		{"no repetition is left", "net.reset", plan.Params{"every_ns": 3000 * ms}, 7 * second, []string{"2s n2"}},
		{"a pause is in progress", "process.pause", plan.Params{"every_ns": 2000 * ms, "length_ns": 1800 * ms}, 1300 * time.Millisecond, []string{"2s n2", "4.1s n4"}},
		{"a continuous fault moves at once", "net.delay", plan.Params{"add_ns": ms}, 1100 * time.Millisecond, []string{"2s n2", "3.5s n4"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, begun := newFakeEnv(), time.Now()
				var got []string
				s.wrapInjection = func(i fault.Injection) fault.Injection {
					name, _, _ := strings.Cut(i.(*fakeInjection).name, ">")
					got = append(got, fmt.Sprintf("%v %s", time.Since(begun).Round(10*time.Millisecond), name))
					return i
				}
				time.AfterFunc(2*second+tt.leaderChangeAt, func() { s.setLeader("n4", 8) })
				f := plan.Fault{ID: "f1", Kind: tt.kind, Follow: "role", Start: 2 * second, End: 10 * second, Params: tt.params}
				if f.From, f.To = "leader", "n5"; tt.kind == "process.pause" {
					f.On, f.From, f.To = "leader", "", ""
				}
				if _, err := runFaults(t, s, t.Context(), f); err != nil {
					t.Error(err)
				}
				assertEqual(t, "injections", got, tt.want)
			})
		})
	}
}

// A periodic fault is verified only if its rounds took effect at the requested interval.
func TestPeriodicFaultIsVerifiedOnlyIfItRepeatsOnTime(t *testing.T) {
	rounds := func(every time.Duration, bits string) (all []roundResult) {
		for i, b := range bits {
			r := roundResult{
				effectSeenAt: time.Duration(i) * every, nodes: []string{fmt.Sprintf("n%d", i%2+1)},
				result: &observation{effect: run.EffectVerified, why: "as asked"},
			}
			r.cutShort, r.unaffected = b == 'c', b == 's'
			if b != 'y' && b != 'c' {
				r.result.effect = run.EffectAbsent
			}
			all = append(all, r)
		}
		return all
	}
	long := rounds(5*second, "yyy")
	long[0].endedAt, long[1].effectSeenAt, long[2].effectSeenAt = 9*second, 9400*time.Millisecond, 14400*time.Millisecond
	for _, tt := range []struct {
		name string
		all  []roundResult
		want run.Bit
		why  string
	}{
		{
			"as asked", rounds(5*second, "yyyy"), run.EffectVerified,
			"4 of 4 rounds (requested every 5s), measured interval 5s (5s to 5s), on n1, n2; round 1: as asked",
		},
		{"the last round was cut short by the fault's end", rounds(5*second, "yyyc"), run.EffectVerified, "4 of 4"},
		{"too often", rounds(1800*time.Millisecond, "yyyyyyyy"), run.EffectAbsent, "7 of 7 intervals were off"},
		{"one round had no effect", rounds(5*second, "ynyy"), run.EffectAbsent, "1 not verified: round 2 on n2"},
		{
			"one round hit an idle node", rounds(5*second, "ysyy"), run.EffectVerified,
			"1 hit a node that did nothing that the fault affects; round 1",
		},
		{"all rounds hit idle nodes", rounds(5*second, "ssss"), run.EffectAbsent, "4 not verified"},
		{"a random pause was longer than the interval", long, run.EffectVerified, "3 of 4 rounds"},
		{"half of the rounds did not run", rounds(5*second, "yy"), run.EffectAbsent, "the other rounds did not run"},
	} {
		seen := summarizeRounds(tt.all, quantity.Spread{Mean: 5 * second}, 20*second)
		if seen.effect != tt.want || !strings.Contains(seen.why, tt.why) {
			t.Errorf("%s: %s, %q; want %s, %q", tt.name, seen.effect, seen.why, tt.want, tt.why)
		}
	}
}

func TestNodesWithRandomTimesOfTheirOwnDoNotShareRounds(t *testing.T) {
	for _, tt := range []struct {
		on     string
		spread time.Duration
		want   bool
	}{
		{"leader", time.Second, true},
		{"follower 2", time.Second, true},
		{"followers", 0, true},
		{"followers", time.Second, false},
		{"leader, follower 1", time.Second, false},
	} {
		params := plan.Params{"every_ns": int64(5 * time.Second), "spread_ns": int64(tt.spread)}
		f := plan.Fault{Kind: "process.pause", On: tt.on, Follow: "role", Params: params}
		if got := runsInRounds(f); got != tt.want {
			t.Errorf("%+v: runs in rounds: %v", tt, got)
		}
	}
}
