package uprobe

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"github.com/cilium/ebpf/ringbuf"
	"golang.org/x/sys/unix"

	"brownout/internal/sys/unsupported"
)

// A Site identifies an instruction by the path of an executable or library, and an offset in that file.
type Site struct {
	Path   string
	Offset uint64
}

// A Trap counts the executions of a set of instructions, and stops the process that makes the nth execution.
type Trap struct {
	counters, hitRingBuffer *ebpf.Map
	reader                  *ringbuf.Reader
	closers                 []io.Closer // the BPF programs and their uprobes
}

// Keys of the [Trap.counters] map.
const (
	keyExecutions uint32 = iota
	keyDisarmed
)

// Probe returns nil if this host supports [StopAtNthHit], and otherwise an error that matches [errors.ErrUnsupported].
func Probe() error {
	t := &Trap{}
	defer t.Close()
	_, err := os.Stat("/sys/bus/event_source/devices/uprobe")
	if err == nil {
		err = t.makeMaps()
	}
	if err == nil {
		_, err = t.loadProgram(unix.Stat_t{}, 1, 0)
	}
	if err != nil {
		return &unsupported.Error{
			What: "a trigger on a function", Why: err.Error(),
			Cure: "run as root on Linux 5.12 or later with CONFIG_UPROBE_EVENTS and CONFIG_BPF_EVENTS, " +
				"or use a trigger on a file or a log line",
		}
	}
	return nil
}

// StopAtNthHit attaches a uprobe to each site and counts their executions together. The thread that makes the nth
// execution gets SIGSTOP before it continues, and stopped is then called with the index of the site. init is the PID of
// a PID namespace's init process. Only the other processes of that namespace are counted.
func StopAtNthHit(init int, sites []Site, nth int, stopped func(site int)) (_ *Trap, err error) {
	t := &Trap{}
	defer func() {
		if err != nil {
			t.Close()
			err = fmt.Errorf("attach a uprobe: %w", err)
		}
	}()
	var namespace unix.Stat_t
	if err := errors.Join(unix.Stat(fmt.Sprintf("/proc/%d/ns/pid", init), &namespace), t.makeMaps()); err != nil {
		return nil, err
	}
	if t.reader, err = ringbuf.NewReader(t.hitRingBuffer); err != nil {
		return nil, err
	}
	for i, site := range sites {
		program, err := t.loadProgram(namespace, nth, i)
		if err != nil {
			return nil, err
		}
		file, err := link.OpenExecutable(site.Path)
		if err != nil {
			return nil, err
		}
		probe, err := file.Uprobe("", program, &link.UprobeOptions{Address: site.Offset})
		if errors.Is(err, unix.ENOMEM) {
			// The kernel copies the page with the instruction for every process that runs the file.
			return nil, fmt.Errorf("%w; a process that runs the same program may be at its memory limit, "+
				"so start the trigger before or after a memory fault", err)
		}
		if err != nil {
			return nil, err
		}
		t.closers = append(t.closers, probe)
	}
	go func() {
		if hit, err := t.reader.Read(); err == nil { // an error means that the trap was closed
			stopped(int(binary.NativeEndian.Uint32(hit.RawSample)))
		}
	}()
	return t, nil
}

func (t *Trap) makeMaps() (err error) {
	t.counters, err = ebpf.NewMap(&ebpf.MapSpec{
		Name: "bo_calls", Type: ebpf.Array, KeySize: 4, ValueSize: 8, MaxEntries: 2,
	})
	if err == nil {
		page := uint32(os.Getpagesize())
		t.hitRingBuffer, err = ebpf.NewMap(&ebpf.MapSpec{Name: "bo_hits", Type: ebpf.RingBuf, MaxEntries: page})
	}
	return err
}

// loadProgram loads the BPF program for one site.
func (t *Trap) loadProgram(namespace unix.Stat_t, nth, site int) (*ebpf.Program, error) {
	const key, ids, tgid = -4, -16, -12 // stack offsets; ids is a struct bpf_pidns_info, and tgid is its second field
	fetchAdd := asm.FetchAdd.Mem(asm.R0, asm.R1, asm.DWord, 0)
	// Set the fetch flag explicitly: the assembler would otherwise drop it and emit a plain atomic add.
	fetchAdd.Constant = unix.BPF_ADD | unix.BPF_FETCH
	lookup := func(k uint32) asm.Instructions {
		return asm.Instructions{
			asm.StoreImm(asm.RFP, key, int64(k), asm.Word),
			asm.LoadMapPtr(asm.R1, t.counters.FD()),
			asm.Mov.Reg(asm.R2, asm.RFP), asm.Add.Imm(asm.R2, key),
			asm.FnMapLookupElem.Call(),
			asm.JEq.Imm(asm.R0, 0, "return"),
		}
	}
	program, err := ebpf.NewProgram(&ebpf.ProgramSpec{
		Name: "bo_stop", Type: ebpf.Kprobe, License: "Dual MIT/GPL", Instructions: slices.Concat(asm.Instructions{
			asm.LoadImm(asm.R1, int64(namespace.Dev), asm.DWord), asm.LoadImm(asm.R2, int64(namespace.Ino), asm.DWord),
			asm.Mov.Reg(asm.R3, asm.RFP), asm.Add.Imm(asm.R3, ids), asm.Mov.Imm(asm.R4, 8),
			asm.FnGetNsCurrentPidTgid.Call(),
			asm.JNE.Imm(asm.R0, 0, "return"),
			asm.LoadMem(asm.R1, asm.RFP, tgid, asm.Word), asm.JEq.Imm(asm.R1, 1, "return"),
		}, lookup(keyDisarmed), asm.Instructions{
			asm.LoadMem(asm.R1, asm.R0, 0, asm.DWord), asm.JNE.Imm(asm.R1, 0, "return"),
		}, lookup(keyExecutions), asm.Instructions{
			asm.Mov.Imm(asm.R1, 1), fetchAdd,
			asm.JNE.Imm(asm.R1, int32(nth-1), "return"),
			asm.Mov.Imm(asm.R1, int32(unix.SIGSTOP)), asm.FnSendSignalThread.Call(),
			asm.StoreImm(asm.RFP, key, int64(site), asm.Word),
			asm.LoadMapPtr(asm.R1, t.hitRingBuffer.FD()),
			asm.Mov.Reg(asm.R2, asm.RFP), asm.Add.Imm(asm.R2, key), asm.Mov.Imm(asm.R3, 4), asm.Mov.Imm(asm.R4, 0),
			asm.FnRingbufOutput.Call(),
			asm.Mov.Imm(asm.R0, 0).WithSymbol("return"), asm.Return(),
		}),
	})
	if err == nil {
		t.closers = append(t.closers, program)
	}
	return program, err
}

// Disarm stops the counting immediately, and returns how often the sites were executed. It does not resume a stopped
// process.
func (t *Trap) Disarm() int {
	var n uint64
	_, _ = t.counters.Put(keyDisarmed, uint64(1)), t.counters.Lookup(keyExecutions, &n) // cannot fail: both keys exist in an array map
	return int(n)
}

// Close removes the probes, which takes the kernel about 0.1 s. It returns the final number of executions, including
// any that was in progress during [Trap.Disarm].
func (t *Trap) Close() (executions int) {
	var wg sync.WaitGroup
	for _, c := range t.closers {
		wg.Go(func() { c.Close() })
	}
	wg.Wait()
	if t.reader != nil {
		executions = t.Disarm()
		t.reader.Close()
	}
	t.counters.Close()
	t.hitRingBuffer.Close()
	return executions
}
