package disk

import (
	"os"
	"path/filepath"
	"testing"

	"brownout/internal/faultfs"
)

func TestProberRecordsFailuresToCreateItsFile(t *testing.T) {
	dir, failed := filepath.Join(t.TempDir(), "later"), 0
	p := &diskProber{path: filepath.Join(dir, "probe"), op: faultfs.Open, burstOps: 1}
	p.judge = func(_ []byte, err error) any {
		if err != nil {
			if failed++; failed == 3 {
				_ = os.Mkdir(dir, 0o700) // if this fails, the test times out
			}
		}
		return err
	}
	fd, err := p.create(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer os.NewFile(uintptr(fd), p.path).Close()
	if len(p.results) != 4 || p.results[2].note == nil || p.results[3].note != nil {
		t.Errorf("probes %v, want three failures and a success", p.results)
	}
}
