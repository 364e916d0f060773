// Package tenant starts and supervises helper processes that generate load in cgroups.
package tenant

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/proc"
	"brownout/internal/undo"
)

// A Load is the resource usage that a load process (a [LoadProcess]) generates. The zero value is idle.
type Load struct {
	BusyThreads         int    // number of busy threads
	ResidentBytes       int64  // bytes of memory to touch repeatedly
	UnmappedBytes       int64  // bytes of memory to allocate, as fast as possible, and keep
	FileLoopBytes       int64  // size in bytes of the file region that is read or written in a loop
	FileLoopWrites      bool   // if true, the file loop writes instead of reading
	FileLoopSyncs       bool   // if true, the file loop syncs the file after each MiB
	FileLoopBytesPerSec int64  // rate of the file loop in bytes per second; 0 is unlimited
	FsyncsPerSec        int64  // fsynced writes per second to the file
	Block               int64  // size in bytes of each fsynced write
	ConcurrentFsyncs    int    // number of concurrent fsynced writes
	UDPAddr             string // address to which UDP datagrams are sent
	UDPBitsPerSec       int64  // UDP rate in bits per second
	ReportMemoryStalls  bool   // if true, the process allocates memory continuously and reports stalls
	KeepOOMScore        bool   // if true, oom_score_adj is left alone; otherwise the OOM killer picks this process first
}

func (l Load) args() []string {
	return []string{
		"_tenant", "-burn", strconv.Itoa(l.BusyThreads), "-hold", strconv.FormatInt(l.ResidentBytes,
			10), "-grab", strconv.FormatInt(l.UnmappedBytes, 10),
		"-churn", strconv.FormatInt(l.FileLoopBytes, 10), "-dirty=" + strconv.FormatBool(l.FileLoopWrites), "-sync=" +
			strconv.FormatBool(l.FileLoopSyncs),
		"-pace", strconv.FormatInt(l.FileLoopBytesPerSec, 10), "-fsyncs", strconv.FormatInt(l.FsyncsPerSec,
			10), "-block", strconv.FormatInt(l.Block, 10), "-many", strconv.Itoa(l.ConcurrentFsyncs), "-udp",
		l.UDPAddr, "-bits",
		strconv.FormatInt(l.UDPBitsPerSec, 10),
		"-probe=" + strconv.FormatBool(l.ReportMemoryStalls), "-remain=" + strconv.FormatBool(l.KeepOOMScore),
	}
}

// LoadProcessMain implements the internal command "brownout _tenant", which generates a [Load]. It starts when it reads
// a line from stdin, and exits when stdin is closed or its parent dies. The file for disk load is inherited as file
// descriptor 3.
func LoadProcessMain(args []string) int {
	var load Load
	fs := flag.NewFlagSet("_tenant", flag.ContinueOnError)
	fs.IntVar(&load.BusyThreads, "burn", 0, "number of busy threads")
	fs.Int64Var(&load.ResidentBytes, "hold", 0, "bytes of memory to hold")
	fs.Int64Var(&load.UnmappedBytes, "grab", 0, "bytes of memory to allocate at once")
	fs.Int64Var(&load.FileLoopBytes, "churn", 0, "bytes of fd 3 to read or write in a loop")
	fs.BoolVar(&load.FileLoopWrites, "dirty", false, "write instead of read")
	fs.BoolVar(&load.FileLoopSyncs, "sync", false, "fsync after each MiB")
	fs.Int64Var(&load.FileLoopBytesPerSec, "pace", 0, "churn rate in bytes per second")
	fs.Int64Var(&load.FsyncsPerSec, "fsyncs", 0, "fsynced writes per second to fd 3")
	fs.Int64Var(&load.Block, "block", 4096, "size of each fsynced write")
	fs.IntVar(&load.ConcurrentFsyncs, "many", 1, "number of concurrent fsynced writes")
	fs.StringVar(&load.UDPAddr, "udp", "", "destination of UDP datagrams")
	fs.Int64Var(&load.UDPBitsPerSec, "bits", 0, "UDP rate in bits per second")
	fs.BoolVar(&load.ReportMemoryStalls, "probe", false, "report allocation stalls")
	fs.BoolVar(&load.KeepOOMScore, "remain", false, "do not raise oom_score_adj")
	if err := fs.Parse(args); err != nil {
		return 2
	}
	if !load.KeepOOMScore { // make this process the OOM killer's first victim in its cgroup
		_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0)
	}
	in := make([]byte, 1)
	if _, err := os.Stdin.Read(in); err != nil {
		return 1
	}
	runtime.GOMAXPROCS(load.BusyThreads + 4)
	for range load.BusyThreads {
		go func() {
			for {
				for range 10_000 { // spins for a few microseconds
				}
			}
		}()
	}
	failed := make(chan error, 4)
	startLoad := func(f func() error) { go func() { failed <- f() }() }
	if load.ResidentBytes > 0 {
		startLoad(func() error { return holdMemory(load.ResidentBytes) })
	}
	if load.UnmappedBytes > 0 {
		startLoad(func() error { return allocateUnmappedMemory(load.UnmappedBytes) })
	}
	if load.FileLoopBytes > 0 {
		startLoad(func() error { return readOrWriteFileInLoop(os.NewFile(3, "churn"), load) })
	}
	if load.FsyncsPerSec > 0 {
		startLoad(func() error { return writeAndFsyncAtRate(os.NewFile(3, "hammer"), load) })
	}
	if load.UDPAddr != "" {
		startLoad(func() error { return sendDatagrams(load.UDPAddr, load.UDPBitsPerSec) })
	}
	if load.ReportMemoryStalls {
		startLoad(reportMemoryStalls)
	}
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		failed <- nil
	}()
	if err := <-failed; err != nil {
		fmt.Fprintln(os.Stderr, "_tenant:", err)
		return 1
	}
	return 0
}

// mapSmallPages maps anonymous memory without huge pages, so that the kernel allocates it one page at a time.
func mapSmallPages(size int64) ([]byte, error) {
	b, err := unix.Mmap(-1, 0, int(size), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err == nil {
		if err = unix.Madvise(b, unix.MADV_NOHUGEPAGE); err == unix.EINVAL { // the kernel has no huge pages
			err = nil
		}
	}
	return b, err
}

const pageSize = 4096

// holdMemory keeps size bytes resident by touching every page about twice a second. The private memory that the process
// already uses counts towards size.
func holdMemory(size int64) error {
	var total, resident, shared int64
	statm, err := os.ReadFile("/proc/self/statm")
	if err == nil {
		_, err = fmt.Sscan(string(statm), &total, &resident, &shared)
	}
	if err != nil {
		return err
	}
	b, err := mapSmallPages(max(size-(resident-shared)*pageSize, pageSize))
	if err != nil {
		return err
	}
	for {
		for i := 0; i < len(b); i += pageSize {
			b[i]++
		}
		<-time.After(500 * time.Millisecond)
	}
}

// allocateUnmappedMemory allocates memory that it does not map, so that the OOM killer does not count the memory
// against this process.
func allocateUnmappedMemory(size int64) error {
	fd, err := unix.MemfdCreate("grab", 0)
	if err != nil {
		return err
	}
	const step = 256 << 10
	for at := int64(0); at < size; {
		if err := unix.Fallocate(fd, 0, at, step); err == nil {
			at += step
		} else if err != unix.EINTR {
			return err
		}
	}
	select {}
}

// fileLoopChunkSize is the size in bytes of each read or write of readOrWriteFileInLoop.
const fileLoopChunkSize = 256 << 10

// readOrWriteFileInLoop reads or writes the first [Load.FileLoopBytes] bytes of a file in an endless loop. It returns
// only on an error.
func readOrWriteFileInLoop(f *os.File, load Load) error {
	buf := make([]byte, fileLoopChunkSize)
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM) // disable readahead
	began := time.Now()
	done := int64(0)
	var last int64
	for {
		for at := int64(0); at < load.FileLoopBytes; at += fileLoopChunkSize {
			part := buf[:min(fileLoopChunkSize, load.FileLoopBytes-at)]
			var err error
			if load.FileLoopWrites {
				_, err = f.WriteAt(part, at)
			} else if _, err = f.ReadAt(part, at); errors.Is(err, io.EOF) {
				err = nil
			}
			done += int64(len(part))
			if err == nil && load.FileLoopSyncs && done-last >= 1<<20 {
				last = done
				err = unix.Fdatasync(int(f.Fd()))
			}
			if err != nil {
				return err
			}
			if load.FileLoopBytesPerSec > 0 {
				due := began.Add(time.Duration(float64(done) / float64(load.FileLoopBytesPerSec) * 1e9))
				if wait := time.Until(due); wait > 0 {
					<-time.After(wait)
				} else if wait < -time.Second { // more than a second behind schedule: do not try to catch up
					began = time.Now()
					done = 0
					last = 0
				}
			}
		}
	}
}

// datagramBytes is the UDP payload size that, with the UDP and IP headers, fills an MTU of 1500 bytes.
const datagramBytes = 1472

// sendDatagrams sends UDP datagrams at a rate in bits per second. The rate includes the UDP, IP and Ethernet headers.
func sendDatagrams(to string, bitsPerSec int64) error {
	c, err := net.Dial("udp", to)
	if err != nil {
		return err
	}
	buf := make([]byte, datagramBytes)
	const frameBits = (datagramBytes + 28 + 14) * 8 // 28 bytes of UDP and IP headers, 14 of Ethernet header
	began := time.Now()
	sent := int64(0)
	for {
		due := int64(time.Since(began).Seconds() * float64(bitsPerSec) / frameBits)
		for n := 0; sent < due && n < 256; n++ {
			if _, err := c.Write(buf); err != nil && !errors.Is(err, syscall.ECONNREFUSED) &&
				!errors.Is(err, syscall.ENOBUFS) {
				return err
			}
			sent++
		}
		if due-sent > bitsPerSec/frameBits { // more than a second behind schedule: do not try to catch up
			began = time.Now()
			sent = 0
		}
		<-time.After(time.Millisecond)
	}
}

// A MemoryStall is an allocation stall that a load process reports. From and To are its start and end, in nanoseconds
// of CLOCK_MONOTONIC.
type MemoryStall struct{ From, To int64 }

const (
	probePages         = 8192 // pages that the memory probe touches before it releases them all
	probePagesPerRound = 32   // pages that the memory probe touches each millisecond of a stall
	minReportedStall   = 5 * time.Millisecond

	probeWarmupRounds = 30 // rounds after which all of the probe's code has run once
)

// reportMemoryStalls continuously faults in new pages and writes each stall to stdout as a [MemoryStall]. After its
// warm-up it writes one record of any length, to signal that it has started. While it waits for pages it stalls like
// any other process in its cgroup.
//
// The function must wait only for those pages. Evicted code, the Go scheduler and the Go heap need memory too, and a
// wait for them would fall outside the timed section. The function therefore locks the process's memory, and from then
// on it makes raw system calls that bypass the scheduler, and allocates nothing.
func reportMemoryStalls() error {
	runtime.LockOSThread()
	if err := unix.Mlockall(unix.MCL_CURRENT | unix.MCL_ONFAULT); err != nil {
		return fmt.Errorf("lock memory: %w", err)
	}
	var preempt unix.Sigset_t
	preempt.Val[0] = 1 << (unix.SIGURG - 1)
	if err := unix.PthreadSigmask(unix.SIG_BLOCK, &preempt, nil); err != nil {
		return fmt.Errorf("block signals: %w", err)
	}
	b, err := mapSmallPages(probePages * pageSize) // not locked, because the probe releases these pages
	if err != nil {
		return err
	}
	var (
		// stalls that are not reported yet, since a write to a pipe needs memory too and may fail
		gaps     [64]MemoryStall
		n        int
		ts       = new(unix.Timespec)
		setting  = new(stallSetting)
		interval = &unix.Timespec{Nsec: int64(time.Millisecond)}
	)
	for at, rounds := 0, 0; ; rounds++ {
		from := monotonicNanos(ts)
		pages := 1
		isStalling := setting.blocksAllocations()
		if isStalling {
			pages = probePagesPerRound
		}
		for range pages {
			b[at*pageSize]++
			at++
		}
		if to := monotonicNanos(ts); n < len(gaps) &&
			(rounds == probeWarmupRounds || to-from >= int64(minReportedStall)) {
			gaps[n] = MemoryStall{from, to}
			n++
		}
		if n > 0 {
			_, _, errno := unix.RawSyscall(unix.SYS_WRITE, uintptr(unix.Stdout), uintptr(unsafe.Pointer(&gaps)),
				uintptr(n)*unsafe.Sizeof(gaps[0]))
			switch errno {
			case 0:
				n = 0
			case unix.ENOMEM, unix.EINTR:
			default:
				return errno
			}
		}
		if at == probePages || !isStalling { // between stalls, the memory belongs to the node
			_, _, errno := unix.RawSyscall(unix.SYS_MADVISE, uintptr(unsafe.Pointer(&b[0])), uintptr(at*pageSize),
				unix.MADV_DONTNEED)
			if errno != 0 {
				return errno
			}
			at = 0
		}
		_, _, _ = unix.RawSyscall(unix.SYS_NANOSLEEP, uintptr(unsafe.Pointer(interval)), 0, 0)
	}
}

// monotonicNanos reads CLOCK_MONOTONIC, in nanoseconds, without entering the Go scheduler.
//
//go:nosplit
func monotonicNanos(ts *unix.Timespec) int64 {
	// This system call cannot fail.
	_, _, _ = unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_MONOTONIC, uintptr(unsafe.Pointer(ts)), 0)
	return ts.Nano()
}

// A LoadProcess is a helper process in a cgroup.
type LoadProcess struct {
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	Stdout io.ReadCloser // the process's stdout
	done   chan struct{} // closed when the process has exited
	err    error         // the result of waiting for the process; valid once done is closed

	Monitor ProcessMonitor
}

// StartLoadProcess starts a load process in a cgroup and, unless ns is nil, in a network namespace. The process idles
// until [LoadProcess.Begin].
func StartLoadProcess(
	b *fault.Bench, g *cgroup.Group, load Load, ns *os.File, files ...*os.File,
) (*LoadProcess, error) {
	return StartHelper(b, g, load.args(), ns, files...)
}

// StartHelper is like [StartLoadProcess], but runs any subcommand of this binary.
func StartHelper(b *fault.Bench, g *cgroup.Group, args []string, ns *os.File, files ...*os.File) (*LoadProcess, error) {
	t := &LoadProcess{cmd: exec.Command(b.Exe, args...), done: make(chan struct{})}
	t.cmd.Env = []string{undo.RunEnvVar + "=" + b.Cluster.Owner().String()}
	t.cmd.Dir = "/"
	t.cmd.ExtraFiles = files
	t.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	var err error
	if t.stdin, err = t.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	t.Stdout = r
	t.cmd.Stdout = w
	started := make(chan error, 1)
	go func() {
		defer close(t.done)
		// This function must run on one locked thread, because Pdeathsig kills the child when that thread exits.
		startAndWait := func() error {
			err := t.cmd.Start()
			w.Close()
			started <- err
			if err != nil {
				return nil
			}
			return t.cmd.Wait()
		}
		if ns != nil {
			t.err = netns.Do(ns, startAndWait)
		} else {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			t.err = startAndWait()
		}
		select {
		case started <- t.err: // report the error if the namespace could not be entered
		default:
		}
	}()
	if err := <-started; err != nil {
		r.Close()
		return nil, fmt.Errorf("start helper process: %w", err)
	}
	// Load processes must compete with the nodes, so they must not inherit the testbed's own CPU affinity.
	if err := errors.Join(proc.PinToCPUs(t.Pid(), UsableCPUs()), g.Add(t.Pid())); err != nil {
		t.End()
		return nil, err
	}
	t.Monitor = NewProcessMonitor(t.Pid(), t.done)
	return t, nil
}

// Pid returns the id of the process.
func (p *LoadProcess) Pid() int { return p.cmd.Process.Pid }

// Begin signals the process to start generating its load.
func (p *LoadProcess) Begin() error {
	if _, err := p.stdin.Write([]byte("\n")); err != nil {
		return fmt.Errorf("signal helper process to start: %w", err)
	}
	return nil
}

// exitTimeout is how long [LoadProcess.End] waits for a killed process to exit. A frozen process does not exit until
// its cgroup is deleted, which thaws it.
const exitTimeout = 2 * time.Second

// End kills the process and waits for its exit. After a timeout it stops waiting, and the process exits when its cgroup
// is removed.
func (p *LoadProcess) End() {
	p.stdin.Close()
	_ = p.cmd.Process.Kill() // the process may have exited already
	select {
	case <-p.done:
	case <-time.After(exitTimeout):
	}
	p.Stdout.Close()
}

// Alive reports whether the process is running.
func (p *LoadProcess) Alive() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// NewLoadGroup creates a cgroup for a load process. It is removed together with the run's cgroup at the latest.
func NewLoadGroup(b *fault.Bench) (*cgroup.Group, error) {
	return b.Cluster.Group().Child("t" + strconv.FormatInt(UniqueIDs.Add(1), 10))
}

// DeleteLoadGroup kills the processes in a load process's cgroup and removes it, even if ctx has ended.
func DeleteLoadGroup(ctx context.Context, g *cgroup.Group) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.DefaultHealTimeout)
	defer cancel()
	return g.Delete(ctx)
}

// NewScratchFile creates an unlinked sparse file of this size on the file system that holds the nodes' data.
func NewScratchFile(b *fault.Bench, n *cluster.Node, size int64) (*os.File, error) {
	dir := filepath.Dir(n.Dir())
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return nil, fmt.Errorf("stat %s: %w", dir, err)
	}
	if st.Type == unix.TMPFS_MAGIC || st.Type == unix.RAMFS_MAGIC {
		return nil, &fault.Unsupported{What: "a disk-backed scratch file", Why: "the run directory is on a memory " +
			"file system", Cure: "use --out with a directory on a disk"}
	}
	f, err := os.CreateTemp(dir, "churn-")
	if err != nil {
		return nil, err
	}
	if err := errors.Join(os.Remove(f.Name()), f.Truncate(size)); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// KillAll kills load processes concurrently and waits for them; see [LoadProcess.End].
func KillAll(ts []*LoadProcess) {
	var wg sync.WaitGroup
	for _, t := range ts {
		wg.Go(t.End)
	}
	wg.Wait()
}

// A ProcessMonitor monitors a helper process that causes a fault from its own cgroup.
type ProcessMonitor struct {
	pid            int
	done           <-chan struct{} // closed when the process has exited
	initialCgroups string          // contents of /proc/PID/cgroup when monitoring began
}

// NewProcessMonitor starts to monitor a process, which must already be in its cgroup. done must be closed when it
// exits.
func NewProcessMonitor(pid int, done <-chan struct{}) ProcessMonitor {
	cgroups, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid)) // the process may have exited already
	return ProcessMonitor{pid, done, string(cgroups)}
}

// InactiveReason returns a reason if the helper has exited, is stopped or has left its cgroup, and "" otherwise.
func (m ProcessMonitor) InactiveReason() string {
	select {
	case <-m.done:
		return fmt.Sprintf("helper process %d has exited", m.pid)
	default:
	}
	if st, err := proc.ReadStat(m.pid); err == nil && (st.State == 'T' || st.State == 't') {
		return fmt.Sprintf("helper process %d is stopped", m.pid)
	}
	tids, _ := proc.Threads(m.pid)
	for _, tid := range tids {
		now, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/cgroup", m.pid, tid))
		if err != nil || string(now) == m.initialCgroups {
			continue
		}
		if st, err := proc.ReadStat(tid); err == nil && !ThreadHasExited(st) {
			return fmt.Sprintf("thread %d of helper process %d has left its cgroup", tid, m.pid)
		}
	}
	return ""
}

// FirstInactiveReason returns the first reason that [ProcessMonitor.InactiveReason] gives for any of the load
// processes, or "".
func FirstInactiveReason(ts []*LoadProcess) string {
	for _, t := range ts {
		if why := t.Monitor.InactiveReason(); why != "" {
			return why
		}
	}
	return ""
}

// writeAndFsyncAtRate writes and syncs [Load.FsyncsPerSec] blocks per second, or as many as the device allows. When it
// falls more than a second behind, it skips the missed writes.
func writeAndFsyncAtRate(f *os.File, load Load) error {
	var writeCount atomic.Int64
	began := time.Now()
	failed := make(chan error, load.ConcurrentFsyncs)
	blocks := max(fsyncRegionBytes/load.Block, 1)
	for range load.ConcurrentFsyncs {
		go func() {
			buf := RandomBytes(int(load.Block))
			for {
				i := writeCount.Add(1)
				due := began.Add(time.Duration(float64(i) / float64(load.FsyncsPerSec) * 1e9))
				<-time.After(time.Until(due))
				if late := int64(time.Since(due).Seconds() * float64(load.FsyncsPerSec)); late > load.FsyncsPerSec {
					writeCount.CompareAndSwap(i, i+late)
				}
				_, err := f.WriteAt(buf, i%blocks*load.Block)
				if err == nil {
					err = unix.Fdatasync(int(f.Fd()))
				}
				if err != nil {
					failed <- err
					return
				}
			}
		}()
	}
	return <-failed
}

// fsyncRegionBytes is the size of the file region that writeAndFsyncAtRate cycles through.
const fsyncRegionBytes = 16 << 20

// RandomBytes returns n pseudo-random bytes that differ on every call.
func RandomBytes(n int) []byte {
	b := make([]byte, n)
	x := uint64(UniqueIDs.Add(1)) * 0x9E3779B97F4A7C15
	for i := range b {
		x ^= x << 13
		x ^= x >> 7
		x ^= x << 17
		b[i] = byte(x >> 32)
	}
	return b
}

// ThreadHasExited reports whether a thread is exiting or has exited. cgroup v1 shows such a thread in the root cgroup.
func ThreadHasExited(st proc.Stat) bool { return st.Exiting || st.State == 'Z' || st.State == 'X' }
