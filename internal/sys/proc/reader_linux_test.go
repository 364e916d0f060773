package proc

import (
	"testing"
	"time"
)

func TestAReaderClosesFilesThatAreNoLongerRead(t *testing.T) {
	r := NewReader()
	defer r.Close()
	for _, name := range []string{"io", "stat", "statm"} {
		r.swept = time.Time{} // make the next Read of a new file sweep the cache
		for _, path := range []string{"/proc/self/comm", "/proc/self/" + name} {
			if _, err := r.Read(path); err != nil {
				t.Fatal(err)
			}
		}
	}
	if r.open["/proc/self/io"] != nil || r.open["/proc/self/comm"] == nil {
		t.Errorf("open files: %v; want comm, which is polled, and not io", r.open)
	}
}
