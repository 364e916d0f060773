package crashtest

import (
	"slices"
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

func TestPointsInTheFirstStartWaitUnlessTheyAreCheap(t *testing.T) {
	for _, tt := range []struct {
		name        string
		nodes       int
		initTime    time.Duration
		pointsTried int // of 10
		wantFirst   bool
	}{
		{"one node that starts quickly", 1, 0, 0, true},
		{"one node that starts slowly", 1, time.Second, 0, false},
		{"three nodes", 3, 0, 4, false},
		{"three nodes, half of the points are tried", 3, 0, 5, true},
	} {
		c := new(Tester)
		c.Like.Nodes = search.NumberedLayout(tt.nodes)
		c.Report.InitTime = tt.initTime
		c.Report.Coverage = Coverage{Points: 10, PointsTried: tt.pointsTried}
		start := recoveryKind("create", "log")
		start.Phase, start.Setup = PhaseFirstStart, wipeFaults(c.Like.Nodes)
		kill := variantNamed(killAfter)
		slots := c.nextSlots([]crashPoint{{recoveryKind("rename", "log"), kill}, {start, kill}})
		if got := slots[0].wipesDisks(); got != tt.wantFirst {
			t.Errorf("%s: the run begins with the first start: %v, want %v", tt.name, got, tt.wantFirst)
		}
	}
}

func TestPointsThatNeedAHighRateGetShortRunsOfTheirOwn(t *testing.T) {
	const usualRate, highRate = 100, 2000
	for _, tt := range []struct {
		firstRate, pointsPerRate, want int
	}{
		{usualRate, 6, 6},
		{highRate, 2, 2},
		{highRate, 6, minTrialsPerRun},
	} {
		c := new(Tester)
		c.Like.Rate, c.Jobs = usualRate, 1
		var points []crashPoint
		for _, rate := range slices.Repeat([]int{tt.firstRate, usualRate + highRate - tt.firstRate}, tt.pointsPerRate) {
			k := &Kind{Key: Key{PhaseLoad, "rename", "log", "none"}, Calls: 1, Rate: rate}
			points = append(points, crashPoint{k, variantNamed(killAfter)})
		}
		var rates []int
		for _, s := range c.nextSlots(points) {
			if s.kind != nil {
				rates = append(rates, s.kind.Rate)
			}
		}
		if want := slices.Repeat([]int{tt.firstRate}, tt.want); !slices.Equal(rates, want) {
			t.Errorf("the run has points with the rates %v, want %v", rates, want)
		}
	}
}
