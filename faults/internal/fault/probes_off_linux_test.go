package fault

import "testing"

func TestNoMeterIsCreatedWhileProbesAreOff(t *testing.T) {
	for value, wantMeter := range map[string]bool{"": true, "on": true, "off": false} {
		t.Setenv("BROWNOUT_PROBES", value)
		created := false
		newMeter := func(*Bench, Site, Dose) (Meter, error) {
			created = true
			return nil, nil
		}
		b := &Bench{mechanisms: []Mechanism[Bench]{{Kind: "cpu.quota", Meter: newMeter}}}

		_, err := b.Meter("cpu.quota", Site{}, nil)

		if created != wantMeter || (err == nil) != wantMeter {
			t.Errorf("BROWNOUT_PROBES=%s: meter created: %t, want %t; error: %v", value, created, wantMeter, err)
		}
	}
}
