package crashtest

import (
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/campaign/search"
)

func TestARunStopsBeginningTrialsWhenTimeIsUp(t *testing.T) {
	const numPoints = 3
	for _, tt := range []struct {
		name       string
		trialTime  time.Duration
		timeLimit  time.Duration
		isFirstRun bool
		wantPoints int
	}{
		{"quick trials", time.Second, 0, false, numPoints},
		{"slow trials", maxRunTime * 2 / 3, 0, false, 2},
		{"each trial is longer than a run should be", 2 * maxRunTime, 0, false, 1},
		{"the search ends during the initial crash", time.Minute, time.Second, false, 0},
		{"the same in the search's first run", time.Minute, time.Second, true, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := &Tester{schedule: schedule{assignedPoints: map[pointID]crashPoint{}, pointsStarted: !tt.isFirstRun}}
			c.TimeLimit = tt.timeLimit
			c.Start(0)
			slots := []slot{{entries: []search.Fault{powerLoss}}}
			for range numPoints {
				slots = append(slots, crashPoint{recoveryKind("rename", "a"), variantNamed(killAfter)}.newSlot(1, nil))
			}
			job := c.newPointsJob(newBatch(c.Like, slots, time.Second))
			trials := 0
			for trials < len(slots) && job.Trials.Begin(trials) {
				trials++
				<-time.After(tt.trialTime)
			}
			if points := trials - 1; points != tt.wantPoints {
				t.Errorf("%s: the run began %d crash points, want %d", tt.name, points, tt.wantPoints)
			}
		})
	}
}
