package zookeeper

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// summary formats all statistics of the log as one line.
func (l *gcLog) summary() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d collections, heap %dM->%dM, %dM allocated; collector %v, longest %d; others %v; stalls %v",
		l.collections, l.heapBytesBefore>>20, l.heapBytesAfter>>20, l.allocatedBytes>>20, l.gcPauses.pauseTotal,
		l.gcPauses.durations.Max(), l.otherPauses.pauseTotal, l.allocationStalls)
	for _, kind := range []string{pauseYoung, pauseFull, pauseMark} {
		if s := l.pausesByKind[kind]; s != nil {
			fmt.Fprintf(&b, "; %s %v", kind, *s)
		}
	}
	return b.String()
}

// The test data are logs of Java 17, shortened to a few collections.
func TestGCLogParsesSerialG1AndZGC(t *testing.T) {
	for _, tt := range []struct{ file, want string }{
		{"gc-serial.log", "2 collections, heap 45M->44M, 55M allocated; collector {2 844065969}, longest 578818346; others {0 0}; stalls {0 0}; gc_young {1 265164000}; gc_full {1 573114000}"},
		{"gc-g1.log", "2 collections, heap 27M->27M, 27M allocated; collector {4 448445483}, longest 340150109; others {0 0}; stalls {0 0}; gc_young {2 433642000}; gc_mark {2 2731000}"},
		{"gc-zgc.log", "2 collections, heap 62M->72M, 64M allocated; collector {6 43932243}, longest 24293921; others {0 0}; stalls {0 0}; gc_mark {6 218000}"},
	} {
		b, err := os.ReadFile(filepath.Join("testdata", tt.file))
		if err != nil {
			t.Fatal(err)
		}
		var l gcLog
		if _, err := l.Write(b); err != nil || l.summary() != tt.want {
			t.Errorf("%s: %v\n have %s\n want %s", tt.file, err, l.summary(), tt.want)
		}
	}
}

func TestGCLogParsesIndividualLines(t *testing.T) {
	for _, tt := range []struct{ line, want string }{
		{`[0.1s][safepoint] Safepoint "ICBufferFull", Time since last: 1 ns, Reaching safepoint: 2 ns, Cleanup: 3 ns, At safepoint: 4 ns, Total: 9 ns`, "others {1 9}"},
		{`[0.1s][safepoint] Safepoint "Cleanup", Time since last: 1 ns, Reaching safepoint: 2 ns, At safepoint: 4 ns, Leaving safepoint: 1 ns, Total: 7 ns, Threads: 0 runnable, 12 total`, "others {1 7}"},
		{`[0.1s][safepoint] Safepoint "SerialCollectForAllocation", Time since last: 1 ns, Total: 7 ns`, "collector {1 7}"},
		{`[0.1s][gc      ] Allocation Stall (SyncThread:1) 12.345ms`, "stalls {1 12345000}"},
		{`[0.1s][gc      ] GC(3) Allocation Stall (main) 1.000ms`, "stalls {1 1000000}"},
		{`[0.1s][gc,phases] GC(0) y: Pause Mark Start 0.010ms`, "collector {0 0}"},
		{`[0.1s][gc,start] GC(0) Pause Young (Normal) (G1 Evacuation Pause)`, "0 collections"},
		{`[0.1s][gc] GC(0) Pause Young (Normal) (G1 Evacuation Pause) 1024K->2G(4G) 1.5ms`, "1 collections, heap 1M->2048M, 1M allocated"},
		{`no log at all`, "0 collections"},
		{`[unfinished`, "0 collections"},
	} {
		var l gcLog
		_, _ = l.Write([]byte(tt.line + "\n"))
		if !strings.Contains(l.summary(), tt.want) {
			t.Errorf("%s\n gives %s\n  want %s", tt.line, l.summary(), tt.want)
		}
	}
}

// FuzzLogInParts checks that the result does not depend on how the log is split into writes, and that no total ever
// decreases.
func FuzzLogInParts(f *testing.F) {
	for _, name := range []string{"gc-serial.log", "gc-g1.log", "gc-zgc.log"} {
		b, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b, uint16(100))
	}
	f.Add([]byte("[1s][gc] Allocation Stall (x) 1.0ms\n"), uint16(20))
	f.Fuzz(func(t *testing.T, b []byte, at uint16) {
		if len(b) > maxLogLineBytes {
			return
		}
		cut := min(int(at), len(b))
		var whole, parts gcLog
		_, _ = whole.Write(b)
		_, _ = parts.Write(b[:cut])
		between := parts
		_, _ = parts.Write(b[cut:])
		if whole.summary() != parts.summary() {
			t.Errorf("whole: %s\nin parts: %s", whole.summary(), parts.summary())
		}
		if parts.gcPauses.ns < between.gcPauses.ns || parts.otherPauses.ns < between.otherPauses.ns ||
			parts.allocatedBytes < between.allocatedBytes || parts.allocationStalls.ns < between.allocationStalls.ns ||
			between.allocatedBytes < 0 {
			t.Errorf("a total runs backwards: %s, then %s", between.summary(), parts.summary())
		}
	})
}
