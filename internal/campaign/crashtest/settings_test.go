package crashtest

import (
	"fmt"
	"testing"

	"brownout/internal/target"
)

func TestBuiltInStoresGetLowThresholdsUnlessTheScenarioHasItsOwn(t *testing.T) {
	for _, def := range target.Defs {
		for _, config := range []map[string]string{def.LowThresholds, def.FastElections} {
			if err := def.Validate(config); config != nil && err != nil {
				t.Errorf("%s: %v", def.Name, err)
			}
		}
	}
	for _, tt := range []struct {
		kind   string
		config map[string]string
		want   string
	}{
		{"etcd", nil, "[[target.config.snapshot_count=100]]"},
		{"etcd", map[string]string{"snapshot_count": "5"}, "[]"},
		{"exec", nil, "[]"},
	} {
		if got := fmt.Sprint(SettingsFor(tt.kind, tt.config, false)); got != tt.want {
			t.Errorf("%s with %v: %s, want %s", tt.kind, tt.config, got, tt.want)
		}
	}
}
