package stacks

import (
	"context"
	"os/exec"
	"strings"
	"testing"
	"time"

	"brownout/internal/clock"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

func TestSleepingThreadIsIdleOnlyIfNotServingRequest(t *testing.T) {
	needs.Host(t, needs.Root, needs.Program("sleep"))
	ctx, stop := context.WithTimeout(t.Context(), 30*time.Second)
	defer stop()
	var nodes []Node
	missing := map[string]int{} // PIDs not sampled yet, by the outermost frame that their stack must have
	for _, frame := range []string{run.RequestFrame, "[idle]"} {
		cmd := exec.CommandContext(t.Context(), "sleep", "60")
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Wait() })
		missing[frame] = cmd.Process.Pid
		nodes = append(nodes, Node{frame, func() ([]int, error) { return []int{cmd.Process.Pid}, nil }})
	}
	s, err := Open(clock.StartNow(), nodes, LoadSymbols(nodes), ProductionRate)
	needs.Supported(t, err)
	defer s.Close()
	s.IsServingRequest = func(tid int) (bool, bool) { return tid == missing[run.RequestFrame], true }
	err = s.Run(ctx, func(sample run.StackSample) error {
		for _, st := range sample.OffCPU {
			if strings.HasPrefix(st.Frames, sample.Node) && strings.Contains(st.Frames, "nanosleep") {
				delete(missing, sample.Node)
			}
		}
		if len(missing) == 0 {
			stop()
		}
		return nil
	})
	if err != nil || len(missing) > 0 {
		t.Errorf("no sleep was seen below %v: %v", missing, err)
	}
}
