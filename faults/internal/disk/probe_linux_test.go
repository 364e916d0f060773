package disk

import (
	"os"
	"path/filepath"
	"testing"

	"brownout/internal/faultfs"
)

func TestAProbeOfOpensCountsItsOwnFailedOpens(t *testing.T) {
	dir, failed := filepath.Join(t.TempDir(), "later"), 0
	p := &diskProber{path: filepath.Join(dir, "probe"), op: faultfs.Open, train: 1}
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
	if len(p.seen) != 4 || p.seen[2].note == nil || p.seen[3].note != nil {
		t.Errorf("probes %v, want three failures and a success", p.seen)
	}
}
