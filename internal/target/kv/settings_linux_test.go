package kv

import "testing"

// Settings must fill in the defaults, and omit the fields that differ between nodes.
func TestReportedSettingsIncludeDefaults(t *testing.T) {
	kv, err := New(map[string]string{"log": "bolt", "heartbeat": "300ms"})
	if err != nil {
		t.Fatal(err)
	}
	if err := kv.Through(map[string]string{"retries": "2"}); err != nil {
		t.Fatal(err)
	}
	config, down, err := kv.Settings()
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"log": "bolt", "reads": "readindex", "heartbeat": "300ms",
		"election": "300ms", // The election timeout defaults to the heartbeat timeout.
		"id":       "", "peers": "", "downstream": "",
	} {
		if config[name] != want {
			t.Errorf("config %s = %q, want %q", name, config[name], want)
		}
	}
	if down["retries"] != "2" || down["timeout"] != "200ms" || down["addr"] != "" {
		t.Errorf("downstream = %v, want retries 2, timeout 200ms, and no address", down)
	}
}

// "defend: true" turns on every overload defence, so a setting that turns one of them off must be rejected.
func TestConflictingOverloadSettingsAreRejected(t *testing.T) {
	for name, off := range defenceOffValues {
		if name == "defend" {
			continue
		}
		if got := checkSettings(map[string]string{"defend": "true", name: off}); len(got) != 1 ||
			got[0].Setting != name {
			t.Errorf("%s: %s with defend: mistakes %v, want one", name, off, got)
		}
		if got := checkSettings(map[string]string{name: off}); len(got) != 0 {
			t.Errorf("%s: %s alone: mistakes %v", name, off, got)
		}
	}
}
