package workload

import (
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/stats"
)

func TestCanariesAreDenseDuringAnOutageAndTakeGaps(t *testing.T) {
	const writeInterval = 10 * time.Millisecond

	for _, tt := range []struct {
		name    string
		latency time.Duration
		isIdle  bool
		want    [4]int // canaries in each second
	}{
		{"gaps", 13 * time.Millisecond, true, [4]int{4, 20, 20, 3}},
		{"gaps that are too short", 14 * time.Millisecond, true, [4]int{3, 9, 8, 2}},
		{"operations in flight", time.Millisecond, false, [4]int{3, 9, 8, 2}},
	} {
		schedule := canarySchedule{due: make(chan struct{}, 1)}
		spec := Spec{Rate: 100, End: 4 * time.Second}
		outage := period{time.Second, 2 * time.Second}
		var got [4]int

		for now := time.Duration(0); now < spec.End; now += writeInterval {
			schedule.handleNotice(AuditNotice{At: now, ReplicaOutage: outage.contains(now)})
			schedule.nextWriteAt.Store(int64(now + writeInterval))
			schedule.noteLoadWrite(&history.Op{Call: int64(now - tt.latency), Return: int64(now)}, tt.isIdle)
			if len(schedule.due) > 0 {
				got[now/time.Second]++
				schedule.scheduleNext(&spec, now, maxCanaries)
			}
		}
		if got != tt.want {
			t.Errorf("%s: canaries per second: %v, want %v", tt.name, got, tt.want)
		}
	}
}

// The median is most sensitive if about half of the writes find the disk busy. The test runs in virtual time.
func TestCanariesChangeTheMedianOnASlowDiskByAtMostTwoPercent(t *testing.T) {
	medianWrite := func(hasCanaries, hasOutage bool) float64 {
		got := runUntimedTest(t, func(test *untimedTest) {
			test.store.syncTime = 13 * time.Millisecond
			test.spec.End = time.Minute
			test.spec.Load.Mix = []plan.Share{{Kind: "get", P: 0.5}, {Kind: "put", P: 0.5}}
			test.spec.Load.NoCanaries = !hasCanaries
			test.notice.ReplicaOutage = hasOutage
		})

		var latencies []float64
		for _, op := range got.ops {
			if op.Kind == history.Put && op.Phase == "" {
				latencies = append(latencies, float64(op.Return-op.Due))
			}
		}
		return stats.Quantile(latencies, 0.5)
	}

	without := medianWrite(false, false)
	for _, hasOutage := range []bool{false, true} {
		if ratio := medianWrite(true, hasOutage) / without; ratio > 1.02 {
			t.Errorf("outage %t: the canaries raise the median by a factor of %.3f", hasOutage, ratio)
		}
	}
}

func TestCanariesLastForALoadOfAnyLength(t *testing.T) {
	for _, planned := range []time.Duration{10 * time.Minute, 24 * time.Hour} {
		spec := Spec{Rate: 10_000, End: planned}
		var schedule canarySchedule
		var now time.Duration
		for remaining := maxCanaries; remaining > 0; remaining-- {
			schedule.scheduleNext(&spec, now, remaining)
			interval := schedule.dueAt - now
			if now < planned && interval > 5*planned/maxCanaries {
				t.Fatalf("a gap of %v at %v of %v", interval, now, planned)
			}
			now += interval
		}

		if now < 2*planned {
			t.Errorf("the canaries for %v are used up after %v", planned, now)
		}
	}
}
