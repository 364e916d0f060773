package record

import (
	"testing"
	"time"

	"brownout/internal/run"
)

func TestExitAtTheSignalThatEndedTheJobIsExpected(t *testing.T) {
	interrupt := run.Event{T: int64(5 * time.Second), Type: run.Interrupted}
	for _, tt := range []struct {
		name       string
		exitAt     time.Duration
		other      run.Event
		isExpected bool
	}{
		{"after the interrupt", 6 * time.Second, interrupt, true},
		{"the node got the signal first", 4 * time.Second, interrupt, true},
		{"an earlier crash", 4*time.Second - 1, interrupt, false},
		{"no interrupt", 6 * time.Second, run.Event{T: interrupt.T, Type: run.RunEnded}, false},
	} {
		events := []run.Event{tt.other, {T: int64(tt.exitAt), Type: run.NodeExited, Data: run.Pack(run.ExitData{})}}

		markInterruptedExitsExpected(events)

		if IsUnexpectedExit(events[1]) == tt.isExpected {
			t.Errorf("%s: the exit should be expected: %v", tt.name, tt.isExpected)
		}
	}
}
