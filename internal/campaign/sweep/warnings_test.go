package sweep

import (
	"strings"
	"testing"
)

func TestSweepWarnsIfZeroKeepsAFieldOffTheXAxis(t *testing.T) {
	const delay = "network.delay"
	for _, tt := range []struct{ name, vary, want string }{
		{
			"link delay", delay + ": [0ms, 1ms, 10ms]",
			delay + " is not numeric because it includes 0ms, so its values are categories instead of an x axis\n" +
				"  write " + delay + ": [1ms, 10ms]",
		},
		{
			"workload field", "workload.retries: [0, 1, 3]",
			"workload.retries is not numeric because it includes 0, so its values are categories instead of an x " +
				"axis\n  write workload.retries: [1, 3]",
		},
		{
			"field of a fault", "timeline.faults[0].at: [0s, 1s, 2s]",
			"timeline.faults[0].at is not numeric because it includes 0s, so its values are categories instead of an x " +
				"axis\n  write timeline.faults[0].at: [1s, 2s]; the sweep adds a fault-free control by itself",
		},
		{"no zero", delay + ": [1ms, 10ms]", ""},
		{"switch", "workload.retries: [0, 3]", ""},
		{"curves of an earlier field", delay + ": [1ms, 10ms]\n  workload.retries: [0, 1, 3]", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := strings.Join(mustDesign(t, "vary:\n  "+tt.vary+"\n").Warnings(), "\n"); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestSearchOverValuesWithZeroIsRefusedWithTheCorrectedList(t *testing.T) {
	_, err := loadDesign(t, "vary:\n  network.delay: [0ms, 1ms, 10ms]\n"+
		"search: true\nlimits: [throughput < 90% of baseline]\n", Shard{})
	if err == nil || !strings.Contains(err.Error(), "write network.delay: [1ms, 10ms]") {
		t.Errorf("got %v", err)
	}
}

func TestFaultIntensityOfZeroIsRefusedWithAHintAtTheControl(t *testing.T) {
	_, err := loadDesign(t, "vary:\n  timeline.faults[0].disk.delay.add: [0ms, 1ms, 10ms]\n", Shard{})
	if err == nil || !strings.Contains(err.Error(), "remove 0ms; the sweep adds a fault-free control by itself") {
		t.Errorf("got %v", err)
	}
}
