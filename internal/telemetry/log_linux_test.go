package telemetry

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

func TestLogEndsWithCompleteLineWhenDiskIsFull(t *testing.T) {
	needs.Host(t, needs.Root)
	dir, done := t.TempDir(), make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // the thread and its mount namespace end with this goroutine
		err := unix.Unshare(unix.CLONE_NEWNS)
		if err == nil {
			err = unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "")
		}
		if err == nil {
			err = unix.Mount("tmpfs", dir, "tmpfs", 0, "size=64k")
		}
		if err == nil {
			err = writeLogUntilDiskIsFull(t, dir)
		}
		if err != nil {
			t.Error(err)
		}
	}()
	<-done
}

func writeLogUntilDiskIsFull(t *testing.T, dir string) error {
	log, err := CreateLog(filepath.Join(dir, run.TelemetryFile))
	if err != nil {
		return err
	}
	reports, read := 0, 0
	log.OnFull = func(error) { reports++ }
	for i := range int64(20_000) {
		if err := log.Write(run.Sample{T: i, Node: "n1", Source: "x", Values: map[string]float64{"y": 1}}); err != nil {
			return err
		}
	}
	if err := log.Close(); err != nil {
		return err
	}
	err = run.EachValue(os.DirFS(dir), func(run.Value) { read++ })
	if reports != 1 || read < 1000 {
		t.Errorf("%d reports of the full disk and %d samples, want one report and 64 KiB of samples", reports, read)
	}
	return err
}
