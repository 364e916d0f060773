package perf

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/unsupported"
)

// Options configures a [Sampler].
type Options struct {
	Hz                     int // number of samples of running threads, per second on each CPU
	SwitchSamplesPerSecond int // approximate number of samples at context switches, per second on each CPU; may be 0
	// MaxSwitchStackDepth is the maximum depth of a stack at a context switch; outer frames are dropped. The stacks of
	// running threads are limited by kernel.perf_event_max_stack, which is 127 by default.
	MaxSwitchStackDepth int
	UserStackBytes      int // size of [UserState.Memory] in bytes; must be a multiple of 8
	RingBufferBytes     int // size of each CPU's ring buffer in bytes; must be the page size times a power of two
}

// A Sampler records the stacks of the host's threads. Only one goroutine may call its Read method.
type Sampler struct {
	rings       []*ringBuffer
	eventFDs    []int
	onCPUEvents map[uint64]bool // identifiers of the events that sample running threads
}

// Open starts host-wide sampling. Per-cgroup events would be stopped and restarted at each context switch, which costs
// more than ignoring other programs. An error that matches [errors.ErrUnsupported] names what is missing.
func Open(o Options) (_ *Sampler, err error) {
	s := &Sampler{onCPUEvents: map[uint64]bool{}}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	cpus, err := onlineCPUs()
	if err != nil {
		return nil, err
	}
	onCPUAttr := softwareEventAttr(unix.PERF_COUNT_SW_CPU_CLOCK)
	onCPUAttr.Sample = uint64(1e9 / o.Hz)
	if runtime.GOARCH == "amd64" {
		onCPUAttr.Sample_type |= unix.PERF_SAMPLE_REGS_USER | unix.PERF_SAMPLE_STACK_USER
		onCPUAttr.Sample_regs_user = 1<<6 | 1<<7 | 1<<8 // PERF_REG_X86_BP, PERF_REG_X86_SP and PERF_REG_X86_IP
		onCPUAttr.Sample_stack_user = uint32(o.UserStackBytes)
	}
	switchAttr := softwareEventAttr(unix.PERF_COUNT_SW_CONTEXT_SWITCHES)
	switchAttr.Sample_max_stack = uint16(o.MaxSwitchStackDepth)
	switchAttr.Sample = uint64(o.SwitchSamplesPerSecond)
	switchAttr.Bits |= unix.PerfBitFreq
	for _, cpu := range cpus {
		fd, id, err := s.openEvent(&onCPUAttr, cpu)
		if err != nil {
			return nil, err
		}
		s.onCPUEvents[id] = true
		r, err := newRingBuffer(fd, o.RingBufferBytes)
		if err != nil {
			return nil, err
		}
		s.rings = append(s.rings, r)
		if o.SwitchSamplesPerSecond == 0 {
			continue
		}
		switchFD, _, err := s.openEvent(&switchAttr, cpu)
		if err != nil {
			return nil, err
		}
		if err := unix.IoctlSetInt(switchFD, unix.PERF_EVENT_IOC_SET_OUTPUT, fd); err != nil {
			return nil, fmt.Errorf("share a perf buffer: %w", err)
		}
	}
	for _, fd := range s.eventFDs {
		if err := unix.IoctlSetInt(fd, unix.PERF_EVENT_IOC_ENABLE, 0); err != nil {
			return nil, fmt.Errorf("enable perf event: %w", err)
		}
	}
	return s, nil
}

func softwareEventAttr(config uint64) unix.PerfEventAttr {
	return unix.PerfEventAttr{
		Type: unix.PERF_TYPE_SOFTWARE, Config: config, Size: uint32(unsafe.Sizeof(unix.PerfEventAttr{})),
		Sample_type: unix.PERF_SAMPLE_IDENTIFIER | unix.PERF_SAMPLE_TID | unix.PERF_SAMPLE_TIME |
			unix.PERF_SAMPLE_PERIOD | unix.PERF_SAMPLE_CALLCHAIN,
		Bits: unix.PerfBitDisabled | unix.PerfBitExcludeHv | unix.PerfBitExcludeGuest | unix.PerfBitExcludeIdle,
	}
}

func (s *Sampler) openEvent(a *unix.PerfEventAttr, cpu int) (fd int, id uint64, err error) {
	fd, err = unix.PerfEventOpen(a, -1, cpu, -1, unix.PERF_FLAG_FD_CLOEXEC)
	if err != nil {
		return 0, 0, explainOpenError(err)
	}
	s.eventFDs = append(s.eventFDs, fd)
	// The PERF_EVENT_IOC_ID ioctl stores the event's identifier in id.
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.PERF_EVENT_IOC_ID,
		uintptr(unsafe.Pointer(&id))); errno != 0 {
		return 0, 0, fmt.Errorf("identify perf event: %w", errno)
	}
	return fd, id, nil
}

// explainOpenError adds a remedy to an error from perf_event_open, if there is one.
func explainOpenError(err error) error {
	u := &unsupported.Error{What: "stack sampling", Why: "perf_event_open: " + err.Error()}
	switch {
	case errors.Is(err, unix.EACCES), errors.Is(err, unix.EPERM):
		u.Cure = "run as root with CAP_PERFMON or CAP_SYS_ADMIN; in a container also --security-opt seccomp=unconfined"
		if b, err := os.ReadFile("/proc/sys/kernel/perf_event_paranoid"); err == nil {
			u.Why += ", with kernel.perf_event_paranoid at " + strings.TrimSpace(string(b))
		}
	case errors.Is(err, unix.ENOSYS), errors.Is(err, unix.ENOENT), errors.Is(err, unix.EOPNOTSUPP):
		u.Cure = "a kernel with CONFIG_PERF_EVENTS; in a container --security-opt seccomp=unconfined"
	default:
		return fmt.Errorf("perf_event_open: %w", err)
	}
	return u
}

// onlineCPUs returns the numbers of the CPUs that are online.
func onlineCPUs() (cpus []int, err error) {
	b, err := os.ReadFile("/sys/devices/system/cpu/online")
	if err != nil {
		return nil, fmt.Errorf("list CPUs: %w", err)
	}
	for part := range strings.SplitSeq(strings.TrimSpace(string(b)), ",") {
		first, last, ranged := strings.Cut(part, "-")
		if !ranged {
			last = first
		}
		lo, err1 := strconv.Atoi(first)
		hi, err2 := strconv.Atoi(last)
		if err := errors.Join(err1, err2); err != nil {
			return nil, fmt.Errorf("list CPUs: %w", err)
		}
		for c := lo; c <= hi; c++ {
			cpus = append(cpus, c)
		}
	}
	return cpus, nil
}

// Read calls f with each record since the last call, CPU by CPU.
func (s *Sampler) Read(f func(Record)) {
	for _, r := range s.rings {
		r.read(func(b []byte) {
			if rec, ok := decodeRecord(b, s.onCPUEvents); ok {
				f(rec)
			}
		})
	}
}

// Close ends the recording.
func (s *Sampler) Close() error {
	var errs []error
	for _, r := range s.rings {
		errs = append(errs, unix.Munmap(r.mem))
	}
	for _, fd := range s.eventFDs {
		errs = append(errs, unix.Close(fd))
	}
	s.rings = nil
	s.eventFDs = nil
	return errors.Join(errs...)
}

// A ringBuffer is the buffer that the kernel writes a CPU's records to.
type ringBuffer struct {
	mem, data []byte
	page      *unix.PerfEventMmapPage
	scratch   []byte // reassembles a record that wraps around the end of the buffer
}

func newRingBuffer(fd, size int) (*ringBuffer, error) {
	page := os.Getpagesize()
	mem, err := unix.Mmap(fd, 0, page+size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("map perf buffer of %d bytes: %w", size, err)
	}
	return &ringBuffer{mem: mem, data: mem[page:], page: (*unix.PerfEventMmapPage)(unsafe.Pointer(&mem[0]))}, nil
}

func (r *ringBuffer) read(f func([]byte)) {
	head := atomic.LoadUint64(&r.page.Data_head)
	tail := r.page.Data_tail
	size := uint64(len(r.data))
	for tail < head {
		at := tail % size // records and the buffer are multiples of 8 bytes, so a header never wraps around
		n := uint64(*(*uint16)(unsafe.Pointer(&r.data[at+6])))
		if n < 8 || n > head-tail {
			tail = head // should not happen; drop the remaining records rather than loop forever
			break
		}
		rec := r.data[at:min(at+n, size)]
		if at+n > size {
			r.scratch = append(append(r.scratch[:0], rec...), r.data[:at+n-size]...)
			rec = r.scratch
		}
		f(rec)
		tail += n
	}
	atomic.StoreUint64(&r.page.Data_tail, tail)
}
