package execute

import (
	"strings"
	"testing"
	"time"
)

func TestDryRunIsStoppedIfItStallsOrUsesTooMuchCPUOrMemory(t *testing.T) {
	for _, tt := range []struct {
		cpu               time.Duration
		memory, allocates uint64
		printing          bool
		want              string
	}{
		{time.Second, 1 << 20, 1, false, ""},
		{time.Second, 1 << 20, 0, true, ""},
		{time.Second, 1 << 20, 0, false, "no progress"},
		{5 * time.Second, 1 << 20, 1, true, "CPU time"},
		{time.Second, 400 << 20, 1, false, "memory"},
	} {
		var budget dryRunBudget
		var got string
		for tick := range uint64(5 * time.Second / dryRunCheckInterval) {
			got = budget.exceededLimit(tt.cpu, tt.memory, tick*tt.allocates, tt.printing)
		}
		if !strings.Contains(got, tt.want) || (tt.want == "" && got != "") {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
