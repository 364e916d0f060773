package faultfs

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// BenchmarkIdle measures the overhead of slowfs without rules, which a node pays so that disk faults can be injected.
// It alternates between slowfs and native ext4 (or whatever backs the temporary directory).
func BenchmarkIdle(b *testing.B) {
	plain, pass := newTestMount(b, ""), newTestMount(b, "passthrough")
	native := b.TempDir()
	for _, w := range []struct {
		name string
		n    int
		do   func(dir string, n int) []time.Duration
	}{
		{"append+fdatasync", 300, func(dir string, n int) []time.Duration {
			f := createFile(b, filepath.Join(dir, fmt.Sprint("f", time.Now().UnixNano())))
			return timeCalls(b, n, func(i int) error {
				if _, err := f.WriteAt(make([]byte, 4096), int64(i)*4096); err != nil {
					return err
				}
				return unix.Fdatasync(int(f.Fd()))
			})
		}},
		{"bbolt put", 200, func(dir string, n int) []time.Duration { return timeBoltPuts(b, makeSubdir(b, dir), n) }},
		{"raft-wal append", 300, func(dir string, n int) []time.Duration { return timeWALAppends(b, makeSubdir(b, dir), n) }},
	} {
		b.Run(w.name, func(b *testing.B) {
			all := make([][]time.Duration, 3)
			for range b.N {
				for i, dir := range []string{native, plain.mountPoint, pass.mountPoint} {
					all[i] = append(all[i], w.do(dir, w.n)...)
				}
			}
			sortAll(all)
			reportOverheadMetrics(b, all)
		})
	}
}

// BenchmarkIdleByTurns is like BenchmarkIdle, but moves to the next file system after every append, as brownout does
// when it measures the overhead for a run (faults.DiskCost).
//
// With consecutive appends, a program that is alone on its host stays on the CPU that takes the disk's interrupts, and
// so do the threads that it wakes. With slowfs, one of those threads is woken on another CPU, which takes 50 µs on a
// virtual machine if that CPU was idle. Alternating makes all file systems pay this cost alike, as nodes that share
// CPUs do.
func BenchmarkIdleByTurns(b *testing.B) {
	plain, pass := newTestMount(b, ""), newTestMount(b, "passthrough")
	dirs := []string{b.TempDir(), plain.mountPoint, pass.mountPoint}
	all := make([][]time.Duration, len(dirs))
	for range b.N {
		files := make([]*os.File, len(dirs))
		for i, dir := range dirs {
			files[i] = createFile(b, filepath.Join(dir, fmt.Sprint("f", time.Now().UnixNano())))
		}
		for n := range 300 {
			for i, f := range files {
				all[i] = append(all[i], timeCalls(b, 1, func(int) error {
					if _, err := f.WriteAt(make([]byte, 4096), int64(n)*4096); err != nil {
						return err
					}
					return unix.Fdatasync(int(f.Fd()))
				})...)
			}
		}
	}
	sortAll(all)
	reportOverheadMetrics(b, all)
}

// reportOverheadMetrics reports the median latencies and their ratios. all holds the sorted latencies of the native
// file system, of slowfs, and of slowfs with passthrough.
func reportOverheadMetrics(b *testing.B, all [][]time.Duration) {
	b.ReportMetric(0, "ns/op")
	for i, what := range []string{"native", "slowfs", "passthrough"} {
		b.ReportMetric(float64(median(all[i]).Microseconds()), what+"-p50-us")
	}
	b.ReportMetric(float64(median(all[1]))/float64(median(all[0])), "slowfs-ratio")
	b.ReportMetric(float64(median(all[2]))/float64(median(all[0])), "passthrough-ratio")
}

// BenchmarkAccuracy measures how much a delay, as its caller sees it, differs from the requested one. It times fsyncs
// of an unchanged file with the delay, and subtracts the median without the delay. The fsyncs without the delay are
// made at the same pace, because on any file system a call takes about 0.2 ms longer after a few idle milliseconds than
// right after another call.
func BenchmarkAccuracy(b *testing.B) {
	m := newTestMount(b, "")
	f := createFile(b, m.path("f"))
	sync := func(int) error { return unix.Fdatasync(int(f.Fd())) }
	for _, want := range []time.Duration{200 * time.Microsecond, time.Millisecond, 5 * time.Millisecond, 20 * time.Millisecond, 100 * time.Millisecond} {
		b.Run(want.String(), func(b *testing.B) {
			n := max(10, min(300, int(time.Second/want)))
			var all, base []time.Duration
			for range b.N {
				m.clearRules()
				for range min(n, 50) {
					time.Sleep(want)
					base = append(base, timeCalls(b, 1, sync)...)
				}
				m.setDelay(Fsync, want)
				all = append(all, timeCalls(b, n, sync)...)
			}
			sortAll([][]time.Duration{all, base})
			us := func(q float64) float64 {
				return float64((all[min(int(q*float64(len(all))), len(all)-1)] - median(base) - want).Nanoseconds()) / 1e3
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(us(0.5), "error-p50-us")
			b.ReportMetric(us(0.99), "error-p99-us")
			b.ReportMetric(float64(len(all)), "n")
		})
	}
}

// BenchmarkRecovery measures the server's CPU time for one crash point: a power loss, then a recovery that lists a
// thousand files three times, opens each twice and syncs it, as PostgreSQL does.
func BenchmarkRecovery(b *testing.B) {
	for _, mode := range []string{"watched", "watched,lean"} {
		b.Run(mode, func(b *testing.B) {
			m := newTestMount(b, mode)
			dir := makeSubdir(b, m.mountPoint)
			for i := range 1000 {
				createFile(b, filepath.Join(dir, fmt.Sprint(i))).Close()
			}
			before := m.roundTrip(serverRequest{Arm: true}).CPU
			for b.Loop() {
				m.losePower(-1)
				for pass := range 3 {
					files, err := os.ReadDir(dir)
					if err != nil {
						b.Fatal(err)
					}
					timeCalls(b, len(files)*min(pass, 1), func(i int) error {
						fd, err := unix.Open(filepath.Join(dir, files[i].Name()), unix.O_RDWR, 0)
						if err == nil && pass == 2 {
							err = unix.Fsync(fd)
						}
						unix.Close(fd)
						return err
					})
				}
			}
			b.ReportMetric((m.roundTrip(serverRequest{}).CPU-before).Seconds()*1e3/float64(b.N), "server-cpu-ms")
		})
	}
}

func makeSubdir(b *testing.B, dir string) string {
	b.Helper()
	d := filepath.Join(dir, fmt.Sprint(time.Now().UnixNano()))
	if err := unix.Mkdir(d, 0o755); err != nil {
		b.Fatal(err)
	}
	return d
}

func sortAll(dss [][]time.Duration) {
	for _, ds := range dss {
		slices.Sort(ds)
	}
}
