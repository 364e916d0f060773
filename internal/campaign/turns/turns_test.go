package turns

import "testing"

func TestEveryCrashGetsTheTimeToCatchUp(t *testing.T) {
	for _, kind := range []string{"process.kill", "process.term", "process.restart", "power.loss"} {
		if SettleTime(kind) <= SettleTime("net.delay") {
			t.Errorf("%s settles for only %v", kind, SettleTime(kind))
		}
	}
}
