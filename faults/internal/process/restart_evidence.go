package process

import (
	"fmt"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
)

// Values of the "data" parameter that change a node's data before its restart.
const (
	dataLost  = "lost"
	dataOlder = "older"
)

// restartSamples are the observations of a process.restart whose kill is verified.
type restartSamples struct {
	Kill     innerResult
	DataMode string // the value of the "data" parameter
	Nodes    []nodeData
}

// nodeData says which data a node was restarted with.
type nodeData struct {
	Name               string
	HasDataBeforeFault bool
	HasDataAfterCopy   bool // data that is newer than the copy which "data: older" restores
}

func judgeRestartData(s restartSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	keepsData := s.DataMode != dataLost
	var problems []string
	for _, n := range s.Nodes {
		switch {
		case n.HasDataBeforeFault != keepsData:
			problems = append(problems, fmt.Sprintf("%s: data from before the restart present: %t (requested data: %s)",
				n.Name, n.HasDataBeforeFault, s.DataMode))
		case s.DataMode == dataOlder && n.HasDataAfterCopy:
			problems = append(problems, n.Name+": data written after the copy is still present")
		}
	}

	if problems != nil {
		return fault.AnswerNo(s.Kill.Values, "%s", strings.Join(problems, "; "))
	}
	return fault.AnswerYes(s.Kill.Values, "%s; data: %s", s.Kill.Answer.Why, s.DataMode)
}

// The tolerances of a crash loop. If more crashes are missing, they were not injected.
const (
	maxCrashesInProgress = 1
	crashesPerMiss       = 10 // a busy host may miss one in this many crashes
)

type crashLoopSamples struct {
	Seed     uint64 // the run's seed, which determines a node's schedule together with its name
	From, To time.Time
	Nodes    []crashedNode
}

// A crashedNode counts the exits of a node's main process.
type crashedNode struct {
	Name                string
	Exits               int
	FirstExit, LastExit time.Time
	TimeWithoutProcess  time.Duration // the total since the first exit; another fault may keep the node down
}

// judgeCrashLoop checks that each node crashed about as often as scheduled.
func judgeCrashLoop(s crashLoopSamples, d fault.Dose) (fault.Reading, fault.Answer, error) {
	elapsed := s.To.Sub(s.From)
	sinceScheduleStart := s.To.Sub(s.scheduleStart())

	var f fault.Findings
	var total, maxTotal int
	for _, n := range s.Nodes {
		minCount := minCrashes(s.scheduledWithin(n.Name, sinceScheduleStart-n.TimeWithoutProcess, d))
		maxCount := s.scheduledWithin(n.Name, elapsed, d)
		total += n.Exits
		maxTotal += maxCount
		if n.Exits < minCount || n.Exits > maxCount {
			f.Mismatch("%s: %d crashes, expected %d to %d", n.Name, n.Exits, minCount, maxCount)
		}
	}

	values := map[string]any{"n": total, "asked": maxTotal, "every_ns": int64(s.medianInterval())}
	return f.Answer(values, fmt.Sprintf("%d crashes of at most %d in %s (requested every %s)", total, maxTotal,
		fault.FormatDuration(elapsed), fault.FormatInterval(d.Interval())))
}

// scheduledWithin returns how many crashes of a node are due in a period. The first crash happens at once.
func (s crashLoopSamples) scheduledWithin(node string, period time.Duration, d fault.Dose) int {
	return fault.NewIntervalGenerator(s.Seed, []string{node}).CountStarts(d, period)
}

// scheduleStart returns when the crash schedule began, which is when the last node had its first crash.
func (s crashLoopSamples) scheduleStart() time.Time {
	start := s.From // if no node has crashed
	for _, n := range s.Nodes {
		start = fault.Latest(start, n.FirstExit)
	}
	return start
}

// medianInterval returns the median of the nodes' mean times between two crashes. If no node crashed twice, it returns
// the length of the observation.
func (s crashLoopSamples) medianInterval() time.Duration {
	var intervals []time.Duration
	for _, n := range s.Nodes {
		if n.Exits > 1 {
			intervals = append(intervals, n.LastExit.Sub(n.FirstExit)/time.Duration(n.Exits-1))
		}
	}
	if intervals == nil {
		return s.To.Sub(s.From)
	}
	return stats.Quantile(intervals, 0.5)
}

// minCrashes returns the fewest crashes that a node must have had, given how many were scheduled.
func minCrashes(scheduled int) int {
	return max(scheduled-max(scheduled/crashesPerMiss, maxCrashesInProgress), 1)
}

type crashLoopHealSamples struct {
	Liveness   innerResult
	NewCrashes int
}

func judgeCrashLoopHeal(s crashLoopHealSamples) (fault.Reading, fault.Answer, error) {
	if s.Liveness.Answer.Yes && s.NewCrashes > 0 {
		return fault.AnswerNo(s.Liveness.Values, "%d more crashes", s.NewCrashes)
	}
	return s.Liveness.unchanged()
}
