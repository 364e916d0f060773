package kvserver

import (
	"encoding/json"
	"runtime"
	"runtime/debug"
	"testing"
	"time"
)

func TestGCStormFaultGrowsHeapAndRestoresGCSettingsWhenEnded(t *testing.T) {
	var g gcStorm
	post := func(body string) error {
		_, err := g.handleFaultRequest(t.Context(), json.RawMessage(body))
		return err
	}
	live := func() uint64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	percent := debug.SetGCPercent(100)
	defer debug.SetGCPercent(percent)
	before := live()
	for _, bad := range []string{`{"heap_bytes":-1}`, `{"heap_bytes":1}`, `{"heap_bytes":1,"gogc":1,"alloc_bytes_per_s":-1}`, `x`} {
		if post(bad) == nil {
			t.Errorf("%s was taken", bad)
		}
	}
	const heap = 32 << 20 // far more memory than earlier tests still hold or release
	for range 2 {         // the second request replaces the fault of the first
		if err := post(`{"heap_bytes":33554432,"gogc":20,"alloc_bytes_per_s":1048576}`); err != nil {
			t.Fatal(err)
		}
	}
	for deadline := time.Now().Add(10 * time.Second); live() < heap*9/10; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("live heap is %d, %d before", live(), before)
		}
	}
	if err := post(`{}`); err != nil {
		t.Fatal(err)
	}
	if got := live(); got > before+heap/2 {
		t.Errorf("live heap after the storm is %d, %d before", got, before)
	}
	if got := debug.SetGCPercent(100); got != 100 {
		t.Errorf("GOGC after the storm is %d, 100 before", got)
	}
	if err := post(`{}`); err != nil {
		t.Errorf("ending none: %v", err)
	}
}
