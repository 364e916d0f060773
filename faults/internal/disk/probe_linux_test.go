package disk

import (
	"os"
	"path/filepath"
	"testing"

	"brownout/internal/faultfs"
)

func TestDiskProberRecordsFailuresToCreateItsFile(t *testing.T) {
	dir, failed := filepath.Join(t.TempDir(), "later"), 0
	p := &diskProber{path: filepath.Join(dir, "probe"), op: faultfs.Open, burstOps: 1}
	p.classify = func(_ []byte, err error) any {
		if err != nil {
			if failed++; failed == 3 {
				_ = os.Mkdir(dir, 0o700) // if this fails, the test times out
			}
		}
		return err
	}
	fd, err := p.createFile(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer os.NewFile(uintptr(fd), p.path).Close()
	if len(p.results) != 4 || p.results[2].outcome == nil || p.results[3].outcome != nil {
		t.Errorf("probes %v, want three failures and a success", p.results)
	}
}
