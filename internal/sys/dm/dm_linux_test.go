package dm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
)

var deviceMapperNeed = needs.Need{Name: "dm", Probe: func() error { return Probe("linear", "delay", "flakey") }}

var deviceCounter atomic.Int64

const testSectors = 8 << 20 / 512

// newTestDevice creates a linear device on top of a file-backed loop device. It also returns the loop device's path.
func newTestDevice(t *testing.T) (Device, string) {
	t.Helper()
	needs.Host(t, needs.Root, deviceMapperNeed)
	file := filepath.Join(t.TempDir(), "bo-image")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(file, testSectors*512); err != nil {
		t.Fatal(err)
	}
	l, err := AttachLoop(file)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close() // the device mapper keeps the loop device open
	d, err := Create(fmt.Sprintf("bo-test%d-%d", os.Getpid(), deviceCounter.Add(1)), linearTable(l.Path()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.Remove(); err != nil && !errors.Is(err, os.ErrNotExist) {
			t.Error(err)
		}
	})
	return d, l.Path()
}

func linearTable(loop string) Table { return Table{testSectors, "linear", loop + " 0"} }

// timeDirectIO does one direct read or write on the device and returns how long it took.
func timeDirectIO(t *testing.T, d Device, write bool) (time.Duration, error) {
	t.Helper()
	fd, err := unix.Open(d.Path(), unix.O_RDWR|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	raw := make([]byte, 8192)
	b := raw[-uintptr(unsafe.Pointer(&raw[0]))&4095:][:4096]
	began := time.Now()
	if write {
		_, err = unix.Pwrite(fd, b, 0)
	} else {
		_, err = unix.Pread(fd, b, 0)
	}
	return time.Since(began), err
}

func TestDeviceMapperDelaysOrFailsIO(t *testing.T) {
	d, loop := newTestDevice(t)
	const delay = 200 * time.Millisecond
	for _, step := range []struct {
		table       Table
		read, write time.Duration // minimum expected latencies
		fails       bool          // whether a write is expected to fail
	}{
		{linearTable(loop), 0, 0, false},
		{Table{testSectors, "delay", fmt.Sprintf("%[1]s 0 0 %[1]s 0 200", loop)}, 0, delay, false},
		{Table{testSectors, "delay", fmt.Sprintf("%[1]s 0 200 %[1]s 0 0 %[1]s 0 0", loop)}, delay, 0, false},
		{Table{testSectors, "flakey", loop + " 0 0 3600 1 error_writes"}, 0, 0, true},
		{linearTable(loop), 0, 0, false},
	} {
		if err := d.Load(step.table); err != nil {
			t.Fatal(err)
		}
		if got, err := d.Table(); err != nil || got.Target != step.table.Target || got.Sectors != testSectors {
			t.Errorf("table = %+v, %v; want %+v", got, err, step.table)
		}
		read, err := timeDirectIO(t, d, false)
		if err != nil || read < step.read {
			t.Errorf("%s: a read takes %v, %v; want at least %v", step.table.Target, read, err, step.read)
		}
		write, err := timeDirectIO(t, d, true)
		if (err != nil) != step.fails || (err != nil && !errors.Is(err, unix.EIO)) || write < step.write {
			t.Errorf("%s: a write takes %v, %v; want at least %v, an error: %v", step.table.Target, write, err,
				step.write, step.fails)
		}
		t.Logf("%s: read %v, write %v", step.table.Target, read, write)
	}
}

func TestLoadRejectsInvalidDeviceMapperTables(t *testing.T) {
	d, loop := newTestDevice(t)
	for _, bad := range []Table{{testSectors, "nonsense", ""}, {testSectors, "delay", loop}, {0, "linear", loop + " 0"}, {testSectors, "linear", "/dev/none 0"}} {
		if err := d.Load(bad); err == nil {
			t.Errorf("%+v was loaded", bad)
		}
	}
	if _, err := Create(d.Name, linearTable(loop)); !errors.Is(err, os.ErrExist) {
		t.Errorf("a second device of that name: %v", err)
	}
	if got, err := d.Table(); err != nil || got.Target != "linear" {
		t.Errorf("table = %+v, %v after refusals", got, err)
	}
}

// A device that is removed while it is in use disappears when its last user closes it.
func TestRemovedDeviceExistsUntilLastUserClosesIt(t *testing.T) {
	d, _ := newTestDevice(t)
	fd, err := unix.Open(d.Path(), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Remove(); err != nil {
		t.Fatal(err)
	}
	names, err := List()
	if err != nil || !slices.Contains(names, d.Name) {
		t.Errorf("List = %v, %v; want %s, which is in use", names, err, d.Name)
	}
	unix.Close(fd)
	gone := func() bool { names, err = List(); return err == nil && !slices.Contains(names, d.Name) }
	for end := time.Now().Add(20 * time.Second); !gone() && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	if !gone() {
		t.Errorf("List = %v, %v without users; want no %s", names, err, d.Name)
	}
	if err := d.Remove(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Remove = %v of what is gone", err)
	}
}
