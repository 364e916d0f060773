package proc

import (
	"testing"
	"time"
)

func TestReaderClosesFilesThatAreNoLongerRead(t *testing.T) {
	r := NewReader()
	defer r.Close()
	for _, name := range []string{"io", "stat", "statm"} {
		r.lastIdleCheck = time.Time{} // make the next Read of a new file call closeIdleFiles
		for _, path := range []string{"/proc/self/comm", "/proc/self/" + name} {
			if _, err := r.Read(path); err != nil {
				t.Fatal(err)
			}
		}
	}
	if r.openFiles["/proc/self/io"] != nil || r.openFiles["/proc/self/comm"] == nil {
		t.Errorf("open files: %v; want comm, which is polled, and not io", r.openFiles)
	}
}
