package faultfs

import (
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A read or write that the kernel splits into many requests is delayed once. The next read or write is delayed again.
func TestSyscallSplitIntoFUSERequestsIsDelayedOnce(t *testing.T) {
	m := newTestMount(t, "")
	const delay, mib = 100 * time.Millisecond, 1 << 20
	f := createFile(t, m.path("f"))
	defer f.Close()
	big := make([]byte, 8*mib+1)
	if _, err := f.WriteAt(big, 0); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name  string
		op    Op
		calls int
		do    func() error
	}{
		{"one write", Write, 1, func() error { _, err := unix.Pwrite(int(f.Fd()), big, 0); return err }},
		{"one vectored write", Write, 1, func() error {
			_, err := unix.Pwritev(int(f.Fd()), [][]byte{big[:3*mib], big[:2*mib+5]}, 4096)
			return err
		}},
		{"two writes to adjacent ranges", Write, 2, func() error {
			_, err := unix.Pwrite(int(f.Fd()), big[:2*mib], 0)
			if err == nil {
				_, err = unix.Pwrite(int(f.Fd()), big[:2*mib], 2*mib)
			}
			return err
		}},
		{"two writes at the current file offset", Write, 2, func() error {
			_, err := unix.Write(int(f.Fd()), big[:mib+5])
			if err == nil {
				_, err = unix.Write(int(f.Fd()), big[:mib+5])
			}
			return err
		}},
		{"the same write twice", Write, 2, func() error {
			_, err := unix.Pwrite(int(f.Fd()), big[:2*mib], 0)
			if err == nil {
				_, err = unix.Pwrite(int(f.Fd()), big[:2*mib], 0)
			}
			return err
		}},
		{"one read", Read, 1, func() error { _, err := unix.Pread(int(f.Fd()), big[:4*mib], 0); return err }},
	} {
		if err := unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
			t.Fatal(err)
		}
		m.setDelay(tt.op, delay)
		before := m.stats().Ops[tt.op]
		begin := time.Now()
		err := tt.do()
		took := time.Since(begin)
		now := m.stats().Ops[tt.op]
		m.clearRules()
		if err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}
		delayed := int(now.Delayed - before.Delayed)
		// Readahead that continues after the call has returned counts as another operation.
		maxDelays := tt.calls + map[Op]int{Read: 1}[tt.op]
		if delayed < tt.calls || delayed > maxDelays || took < time.Duration(tt.calls)*delay {
			t.Errorf("%s: %d delays, %v; want %d", tt.name, delayed, took, tt.calls)
		}
		if own := int(now.Own.Held - before.Own.Held); own < tt.calls || own > maxDelays {
			t.Errorf("%s: %d delays of the node's own, want %d", tt.name, own, tt.calls)
		}
	}
	probe := createFile(t, m.path(ProbeFilePrefix+"-1"))
	defer probe.Close()
	before := m.stats().Ops[Write]
	if _, err := probe.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	if now := m.stats().Ops[Write]; now.N != before.N+1 || now.Own != before.Own {
		t.Errorf("a probe's write: %+v, before %+v", now.Own, before.Own)
	}
	_ = os.Remove(probe.Name())
}
