package kvserver

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"brownout/kvserver/kvload"
)

// A lockWorkload is the workload of one row of the lock table in MEASUREMENTS.md.
type lockWorkload struct {
	readsPer20 int64 // number of reads in every 20 commands
	clients    int
	extraHold  time.Duration // extra time for which the lock is held when entries are applied
}

func (l lockWorkload) String() string {
	return fmt.Sprintf("reads=%d%%/clients=%d/hold=%v", 5*l.readsPer20, l.clients, l.extraHold)
}

// BenchmarkLocks compares the lock modes in alternating time slices of one run. It uses the setup in which locks matter
// most: one node in its own process, with its log in memory. No mode is best for every workload.
func BenchmarkLocks(b *testing.B) {
	for _, reads := range []int64{19, 1} {
		for _, clients := range []int{1, 100} {
			for _, add := range []time.Duration{0, time.Millisecond} {
				load := lockWorkload{reads, clients, add}
				b.Run(load.String(), func(b *testing.B) { compareLocks(b, load) })
			}
		}
	}
}

// These constants set the number and length of the time slices in which each lock mode is measured.
const (
	timeSlicesPerLockMode = 4 // time slices per mode
	lockWarmup            = 100 * time.Millisecond
	lockTimeSlice         = 400 * time.Millisecond
)

func compareLocks(b *testing.B, load lockWorkload) {
	value := strings.Repeat("v", benchValueBytes)
	command := func(b []byte, i int64) []byte {
		if i%20 < load.readsPer20 {
			return kvload.Append(b, "GET", benchKey(i))
		}
		return kvload.Append(b, "SET", benchKey(i), value)
	}
	conns := make([][]net.Conn, len(lockModes))
	sums := make([]struct{ rate, p50, p99 float64 }, len(lockModes))
	for i, mode := range lockModes {
		k := startProcesses(b, 1, func(c *Config) { c.Log, c.Lock = "memory", mode })
		if load.extraHold > 0 {
			if status, why := k.setLockFault(LockRequest{Holds: []LockHold{{AddNS: int64(load.extraHold), Which: "apply", Share: 100}}}); status != 200 {
				b.Fatal(why)
			}
		}
		conns[i] = k.dialLeader(b, min(load.clients, benchConns))
	}
	for slice := range timeSlicesPerLockMode {
		for i := range lockModes {
			if slice%2 == 1 { // reverse the order, so that drift in the host's speed affects all modes equally
				i = len(lockModes) - 1 - i
			}
			got, err := kvload.Run(kvload.Spec{Conns: conns[i], Clients: load.clients, Warm: lockWarmup, Time: lockTimeSlice, Command: command})
			if err != nil {
				b.Fatal(err)
			}
			sums[i].rate += got.PerSecond() / timeSlicesPerLockMode
			sums[i].p50 += got.Quantile(0.5).Seconds() * 1e6 / timeSlicesPerLockMode
			sums[i].p99 += got.Quantile(0.99).Seconds() * 1e6 / timeSlicesPerLockMode
		}
	}
	for i, mode := range lockModes {
		b.Run(mode, func(b *testing.B) {
			// The measurement was done above; this sub-benchmark only reports it.
			b.ReportMetric(sums[i].rate, "ops/s")
			b.ReportMetric(sums[i].p50, "p50-µs")
			b.ReportMetric(sums[i].p99, "p99-µs")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// BenchmarkReadTurn measures an uncontended read in each lock mode, including the cost of sampling. "bare" is the
// readers-writer lock alone, without metrics and fault checks.
func BenchmarkReadTurn(b *testing.B) {
	ops, res := []op{makeOp(opGet, "a")}, make([]result, 1)
	filled := func(c Config) *fsm {
		f := newFSM(c)
		f.ApplyBatch([]*raft.Log{newLogEntry(1, makeOp(opSet, "a", "1"))})
		return f
	}
	b.Run("bare", func(b *testing.B) {
		f := filled(Config{})
		for b.Loop() {
			f.locks.rw.RLock()
			res[0] = executeRead(f.keys, &ops[0])
			f.locks.rw.RUnlock()
		}
	})
	for _, mode := range lockModes {
		b.Run(mode, func(b *testing.B) {
			f := filled(Config{Lock: mode, LockShards: 16})
			for i := 0; b.Loop(); i++ {
				f.read(ops, res, i%readSampleRate == 0)
			}
		})
	}
}
