package disk

import (
	"bytes"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/faults/internal/fault"
	"brownout/internal/seed"
)

func TestFileDamageIsReproducibleFromItsSeedAndVerified(t *testing.T) {
	const used = 2*damageBlockBytes + 100
	read := func(log []byte) fileSnapshot {
		im, err := readSnapshot(fstest.MapFS{"a/0.wal": {Data: log}, "db": {Data: log}, "empty.wal": {}}, "*.wal")
		if err != nil {
			t.Fatal(err)
		}
		return im
	}
	preallocated := func(n int) []byte { return append(bytes.Repeat([]byte{7}, n), make([]byte, 64<<10-n)...) }
	older, before := read(preallocated(damageBlockBytes+5)), read(preallocated(used))
	judge := func(after fileSnapshot, d fault.Dose) fault.Answer {
		changes := damageRecord{older, before, after}.changes()
		_, answer, _ := judgeDamage(damageSamples{Nodes: []damagedNode{{Changes: changes}}}, d)
		return answer
	}
	paramSets := []fault.Dose{
		{"how": "flip", "bits": 40}, {"how": "truncate"}, {"how": "truncate", "size_bytes": 1}, {"how": "stale"},
	}
	for i := range uint64(200) {
		d := paramSets[i%4]
		edits, err := chooseEdits(before, older, d, seed.Stream(i, ""))
		again, _ := chooseEdits(before, older, d, seed.Stream(i, ""))
		if err != nil || len(edits) != 1 || !reflect.DeepEqual(edits, again) {
			t.Fatalf("%v: %v, %v; with the same seed: %v", d, edits, err, again)
		}
		log := preallocated(used)[:edits[0].size]
		for at, block := range edits[0].blocks {
			copy(log[at:], block)
		}
		if bytes.HasPrefix(log, preallocated(used)[:used]) || (d.Has("size_bytes") && len(log) != used-1) {
			t.Errorf("%v: the data are intact, or %d bytes are left", d, len(log))
		}
		for _, as := range paramSets {
			if answer := judge(read(log), as); answer.Yes != (as["how"] == d["how"]) {
				t.Errorf("%v verified as %v: %v", d, as, answer)
			}
		}
		if judge(before, d).Yes {
			t.Errorf("%v: intact files are verified", d)
		}
	}
	_, err := chooseEdits(before, before, paramSets[3], seed.Stream(0, ""))
	if err == nil || !strings.Contains(err.Error(), "raise age") {
		t.Errorf("a stale block of files that did not change: %v", err)
	}
}
