package checker

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"runtime"
	"runtime/metrics"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"brownout/internal/history"
)

// millionOpsConfig configures the history that the performance goals refer to: a million operations on one key.
func millionOpsConfig(clients int, unknown float64) generatorConfig {
	return generatorConfig{ops: 1_000_000, clients: clients, keys: 1, maxDuration: 1000, maxPause: 1000, unknownRate: unknown}
}

// BenchmarkCheck checks histories that are already in memory. All histories are linearizable, except for one with a
// stale read. The time for that history includes explaining the violation.
func BenchmarkCheck(b *testing.B) {
	huge := millionOpsConfig(50, 0.05)
	huge.ops *= 10
	for _, bb := range []struct {
		name   string
		config generatorConfig
		bug    injectedBug
	}{
		{"100k operations, 1000 keys, 64 clients, 2% unknown", generatorConfig{ops: 100_000, clients: 64, keys: 1000, maxDuration: 1000, maxPause: 1000, unknownRate: 0.02, withAppends: true}, noBug},
		{"1M operations, 1 key, 50 clients, 5% unknown", millionOpsConfig(50, 0.05), noBug},
		{"1M operations, 1 key, 50 clients, all known", millionOpsConfig(50, 0), noBug},
		{"1M operations, 1 key, 50 clients, 10% unknown", millionOpsConfig(50, 0.1), noBug},
		{"1M operations, 1 key, 5 clients, 5% unknown", millionOpsConfig(5, 0.05), noBug},
		{"1M operations, 1 key, 500 clients, 5% unknown", millionOpsConfig(500, 0.05), noBug},
		{"1M operations, 1 key, 50 clients, 5% unknown, a stale read", millionOpsConfig(50, 0.05), staleRead},
		{"1M operations, 1000 keys, 50 clients, 5% unknown", generatorConfig{ops: 1_000_000, clients: 50, keys: 1000, maxDuration: 1000, maxPause: 1000, unknownRate: 0.05}, noBug},
		{"100k operations, 1 key, 3 at once, 2% unknown", generatorConfig{ops: 100_000, clients: 6, keys: 1, maxDuration: 1000, maxPause: 1000, unknownRate: 0.02}, noBug},
		{"10M operations, 1 key, 50 clients, 5% unknown", huge, noBug},
	} {
		b.Run(bb.name, func(b *testing.B) {
			ops := generateBenchmarkHistory(b, bb.config, bb.bug)
			want := map[bool]Verdict{true: OK, false: Illegal}[bb.bug == noBug]
			base := heapInUse()
			peak := trackPeakHeap(b)
			var cpu time.Duration
			named := 0
			for b.Loop() {
				runtime.GC() // do not count the collection of the previous iteration's garbage
				before := processCPUTime()
				res, err := Check(context.Background(), ops, Options{Workers: 1, Engine: Blocks})
				if err != nil || res.Verdict != want {
					b.Fatal(res.Verdict, res.Why, res.Conflicts, err)
				}
				cpu += processCPUTime() - before
				if want == Illegal {
					named = len(res.Conflicts[0].Ops)
				}
			}
			// The CPU time is that of the whole process, so it includes garbage collection.
			b.ReportMetric(float64(cpu.Milliseconds())/float64(b.N), "cpu-ms")
			b.ReportMetric(float64(peak()-base)/1e6, "MB-more")
			b.ReportMetric(float64(named), "ops-named")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// generateBenchmarkHistory generates a history in which the bug, if any, causes a violation. The operations are sorted
// by return time, as recorders write them.
func generateBenchmarkHistory(b *testing.B, c generatorConfig, bg injectedBug) []history.Op {
	if free := availableMemoryBytes(); free < int64(c.ops)*800 {
		b.Skipf("%d operations take some %d MB, and %d are free", c.ops, c.ops*800>>20, free>>20)
	}
	for seed := range uint64(20) {
		ops, ok := generateHistory(rand.New(rand.NewPCG(seed, 2)), c, bg)
		if !ok {
			continue
		}
		slices.SortStableFunc(ops, func(a, b history.Op) int { return cmp.Compare(a.Return, b.Return) })
		if bg == noBug {
			return ops
		}
		if res, err := Check(context.Background(), ops, Options{Workers: 1, Engine: Blocks}); err == nil && res.Verdict == Illegal {
			return ops
		}
	}
	b.Fatal("the bug never shows")
	return nil
}

// trackPeakHeap samples the heap size every 20 ms. The returned function stops the sampling and returns the peak in
// bytes.
func trackPeakHeap(b *testing.B) (peak func() int64) {
	stop, done := make(chan struct{}), make(chan int64)
	go func() {
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
		largest := int64(0)
		for {
			metrics.Read(sample)
			largest = max(largest, int64(sample[0].Value.Uint64()))
			select {
			case <-tick.C:
			case <-stop:
				done <- largest
				return
			}
		}
	}()
	var once sync.Once
	var found int64
	stopAndGetPeak := func() int64 {
		once.Do(func() { close(stop); found = <-done })
		return found
	}
	b.Cleanup(func() { stopAndGetPeak() })
	return stopAndGetPeak
}

func availableMemoryBytes() int64 {
	var i syscall.Sysinfo_t
	if syscall.Sysinfo(&i) != nil {
		return 0
	}
	return int64(i.Freeram+i.Bufferram) * int64(i.Unit)
}

// BenchmarkCheckFiles parses and checks a history of a million operations, in both file formats.
func BenchmarkCheckFiles(b *testing.B) {
	ops := generateBenchmarkHistory(b, millionOpsConfig(50, 0.05), noBug)
	var lines, spool bytes.Buffer
	w, rec := history.NewWriter(&lines), history.NewRecorder(&spool)
	log := rec.Log()
	sorted := slices.Clone(ops)
	slices.SortStableFunc(sorted, func(a, b history.Op) int { return cmp.Compare(a.Call, b.Call) })
	for i := range sorted {
		log.Add(&sorted[i])
		if err := w.Write(&sorted[i]); err != nil {
			b.Fatal(err)
		}
	}
	if err := errors.Join(w.Flush(), rec.End()); err != nil {
		b.Fatal(err)
	}
	for name, text := range map[string][]byte{"history.jsonl": lines.Bytes(), "history.bin": spool.Bytes()} {
		b.Run(name, func(b *testing.B) {
			before := processCPUTime()
			for b.Loop() {
				ops, _, err := history.ReadAny(bufio.NewReaderSize(bytes.NewReader(text), 1<<18), int64(len(text)))
				if err != nil {
					b.Fatal(err)
				}
				if res, err := Check(context.Background(), ops, Options{Workers: 1, Engine: Blocks}); err != nil || res.Verdict != OK {
					b.Fatal(res.Verdict, err)
				}
			}
			b.ReportMetric(float64((processCPUTime()-before).Milliseconds())/float64(b.N), "cpu-ms")
			b.ReportMetric(float64(len(text))/float64(len(ops)), "B/operation")
			b.ReportMetric(0, "ns/op")
		})
	}
}
