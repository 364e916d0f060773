package workload

import (
	"testing"
	"time"

	"brownout/internal/history"
)

func TestCanariesAreDenseDuringAnOutage(t *testing.T) {
	schedule := canarySchedule{due: make(chan struct{}, 1)}
	spec := Spec{Rate: 100, End: 4 * time.Second}
	outage := period{time.Second, 2 * time.Second}

	var got [4]int // canaries in each second
	for now := time.Duration(0); now < spec.End; now += 10 * time.Millisecond {
		schedule.handleNotice(AuditNotice{At: now, ReplicaOutage: outage.contains(now)})
		schedule.noteLoadWrite(&history.Op{Return: int64(now)})
		if len(schedule.due) > 0 {
			got[now/time.Second]++
			schedule.scheduleNext(&spec, now, maxCanaries)
		}
	}

	if want := [4]int{4, 20, 20, 4}; got != want {
		t.Errorf("canaries per second: %v, want %v", got, want)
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
