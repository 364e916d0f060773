package nemesis

import (
	"encoding/json"
	"testing"

	"brownout/faults/internal/fault"
)

func TestKeysWithoutAMeasurementAreNull(t *testing.T) {
	for _, tt := range []struct {
		kind   string
		params fault.Dose
		want   string
	}{
		{"disk.hang", nil, `{"on_ns":null,"others_n":null,"returned":0}`},
		{"disk.rate", fault.Dose{"file": "*.wal"}, `{"bytes_per_s":null,"other_files_n":null,"returned":0}`},
		{"net.halfopen", fault.Dose{"port": "80"}, `{"control_n":null,"returned":0,"udp_n":null,"udp_passed":null}`},
		{"gc.pause", nil, `{"returned":0}`},
	} {
		values := withNulls(map[string]any{"returned": 0}, nullableFaultKeys(tt.kind, tt.params))
		if got, _ := json.Marshal(values); string(got) != tt.want {
			t.Errorf("%s: %s, want %s", tt.kind, got, tt.want)
		}
	}
}
