package memory

import (
	"testing"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/fault/evidencetest"
)

func TestOOMKillNeedsAnExitAndTheKernelsCount(t *testing.T) {
	exited := fault.Answer{Yes: true, Why: "exited"}
	survived := fault.Answer{Why: "still running"}

	for _, tt := range []struct {
		name           string
		exit           fault.Answer
		kills1, kills2 int64
		want           evidencetest.Want
	}{
		{"killed", exited, 1, 2, evidencetest.Want{Verdict: evidencetest.Yes, Why: "exited; the kernel counts 3"}},
		{"no effect", survived, 0, 0, no("still running")},
		{"other processes were killed", survived, 1, 1, no("still running")},
		{"one node exited for another reason", exited, 1, 0, no("n2 exited, but was not OOM-killed")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			samples := oomSamples{
				Exit:  innerVerdict{Answer: tt.exit, Values: map[string]any{"n": 2}},
				Nodes: []oomSample{{"n1", tt.kills1}, {"n2", tt.kills2}},
			}
			tt.want.Values = map[string]any{"n": 2, "oom_kills": tt.kills1 + tt.kills2}

			reading, answer, err := judgeOOM(samples, nil)
			tt.want.Check(t, reading, answer, err)
		})
	}
}
