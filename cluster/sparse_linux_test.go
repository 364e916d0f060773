package cluster

import (
	"bytes"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
)

func TestPunchHolesFreesPreallocatedSpaceAndKeepsFileContent(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "wal", "1")
	if err := os.Mkdir(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	want := make([]byte, 4<<20+7)
	needs.Supported(t, unix.Fallocate(int(f.Fd()), 0, 0, int64(len(want))))
	for _, at := range []int{0, 1 << 20, len(want) - 8} {
		copy(want[at:], "an entry")
		if _, err := f.WriteAt([]byte("an entry"), int64(at)); err != nil {
			t.Fatal(err)
		}
	}
	punchHoles(dir, true)
	var st syscall.Stat_t
	if err := syscall.Stat(path, &st); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("it reads otherwise: %d bytes, %v", len(got), err)
	}
	if st.Blocks*512 > 1<<20 {
		t.Errorf("it still takes %d bytes", st.Blocks*512)
	}
}
