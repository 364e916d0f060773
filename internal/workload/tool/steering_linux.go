package tool

import (
	"fmt"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// runOnce supervises a tool that steers the run. It starts the tool with the timeline, and never restarts it. isOver is
// true once the tool has exited or has reached its time limit.
func (l *Load) runOnce(now time.Duration) (isOver bool, err error) {
	l.mu.Lock()
	start, end := l.timelineStart, l.timelineEnd
	l.mu.Unlock()
	if now < start {
		return false, nil
	}
	if l.process == nil {
		return false, l.launchTool(now)
	}

	exit := run.CheckData{DurationNS: int64(now - l.startedAt)}
	select {
	case <-l.process.done:
		exit.ExitCode = l.process.exitCode
	default:
		if now < end {
			return false, nil
		}
		exit.Error = fmt.Sprintf("it exceeded timeline.time_limit (%s)", quantity.Duration(l.TimelineLength))
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.report.Exit = &exit
	return true, l.readCapturedPackets()
}
