package tracepoint

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/btf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"brownout/internal/sys/syscalls"
	"brownout/internal/sys/unsupported"
)

// kernelTypes caches the kernel's BTF types, because parsing them takes as long as loading an object. kernelTypesMu
// guards it.
var (
	kernelTypesMu sync.Mutex
	kernelTypes   = btf.NewCache()
)

// An attachedObject is a loaded BPF object: its maps, and its programs with their links to tracepoints.
type attachedObject struct {
	*ebpf.Collection
	links    map[string]link.Link // links by program name; a detached program has no entry
	mappings [][]byte
}

// loadAndAttach loads an object, which configure may change first, and attaches its programs.
func loadAndAttach(
	object func() (*ebpf.CollectionSpec, error), configure func(*ebpf.CollectionSpec) error,
) (*attachedObject, error) {
	spec, err := object()
	if err != nil {
		return nil, err
	}
	kernelTypesMu.Lock()
	defer kernelTypesMu.Unlock()
	if err := errors.Join(adaptToHost(spec), configure(spec)); err != nil {
		return nil, err
	}
	loaded, err := ebpf.NewCollectionWithOptions(spec, ebpf.CollectionOptions{Cache: kernelTypes})
	if err != nil {
		return nil, err
	}
	a := &attachedObject{Collection: loaded, links: map[string]link.Link{}}
	if err := a.attachPrograms(); err != nil {
		return nil, errors.Join(err, a.close())
	}
	return a, nil
}

// attachPrograms attaches all programs that are detached, beginning with those named in first.
func (a *attachedObject) attachPrograms(first ...string) error {
	for _, name := range slices.AppendSeq(first, maps.Keys(a.Programs)) {
		if a.links[name] != nil {
			continue
		}
		l, err := link.AttachTracing(link.TracingOptions{Program: a.Programs[name]})
		if err != nil {
			return fmt.Errorf("attach %s: %w", name, err)
		}
		a.links[name] = l
	}
	return nil
}

// detachPrograms detaches the named programs, which must be attached.
func (a *attachedObject) detachPrograms(names ...string) (err error) {
	for _, name := range names {
		err = errors.Join(err, a.links[name].Close())
		delete(a.links, name)
	}
	return err
}

// adaptToHost adapts an object to this kernel's tracepoints and this architecture's system calls.
func adaptToHost(spec *ebpf.CollectionSpec) error {
	kernel, err := kernelTypes.Kernel()
	if err != nil {
		return err
	}
	for name, p := range spec.Programs {
		var t *btf.Typedef
		switch {
		case kernel.TypeByName("btf_trace_"+p.AttachTo, &t) == nil:
		case strings.HasPrefix(p.AttachTo, "mm_vmscan_"):
			// memory reclaim tracepoints are optional, depending on the kernel's configuration
			delete(spec.Programs, name)
		default:
			return fmt.Errorf("the kernel has no tracepoint %s", p.AttachTo)
		}
	}
	table := spec.Variables["classes"]
	if table == nil {
		return nil
	}
	if len(syscalls.Classes()) == 0 {
		return errors.New("the system calls of this architecture are unknown")
	}
	return table.Set(syscallClassTable())
}

// mmap maps a part of the BPF map m into memory. The mapping lasts until the attachedObject is closed.
func (a *attachedObject) mmap(m *ebpf.Map, offset, size, protection int) ([]byte, error) {
	memory, err := unix.Mmap(m.FD(), int64(offset), size, protection, unix.MAP_SHARED)
	if err == nil {
		a.mappings = append(a.mappings, memory)
	}
	return memory, err
}

func (a *attachedObject) close() (err error) {
	var detaching errgroup.Group // the kernel may wait for a grace period after each link
	for _, l := range a.links {
		detaching.Go(l.Close)
	}
	err = detaching.Wait()

	for _, memory := range a.mappings {
		err = errors.Join(err, unix.Munmap(memory))
	}
	a.Collection.Close()
	return err
}

// addProcess assigns a process to a group, by adding an entry to a task storage map whose values begin with the group
// number.
func addProcess(tasks *ebpf.Map, group, pid int) error {
	fd, err := unix.PidfdOpen(pid, 0)
	if err == nil {
		defer unix.Close(fd)
		entry := make([]byte, tasks.ValueSize())
		binary.NativeEndian.PutUint32(entry, uint32(group))
		err = tasks.Update(int32(fd), entry, ebpf.UpdateNoExist)
	}
	if err == nil || errors.Is(err, unix.ESRCH) || errors.Is(err, unix.EEXIST) || errors.Is(err, unix.ENOENT) {
		return nil
	}
	return fmt.Errorf("trace process %d: %w", pid, err)
}

// monotonicNanos returns CLOCK_MONOTONIC in ns, the clock that the BPF programs use. Reading it cannot fail.
func monotonicNanos() int64 {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now)
	return now.Nano()
}

// asUnsupported converts an error from loading an object to an [unsupported.Error] with a remedy. minLinux is the
// kernel version that the feature needs.
func asUnsupported(feature, minLinux string, err error) error {
	// cilium/ebpf reports a feature as missing if it lacks the permission to probe for that feature, so test the
	// permission separately.
	probe, denied := ebpf.NewMap(&ebpf.MapSpec{Type: ebpf.Array, KeySize: 4, ValueSize: 4, MaxEntries: 1})
	if denied == nil {
		probe.Close()
	}
	_, rejected := errors.AsType[*ebpf.VerifierError](err)
	if errors.Is(denied, fs.ErrPermission) || (errors.Is(err, fs.ErrPermission) && !rejected) {
		return &unsupported.Error{
			What: feature, Why: "bpf(2) is not permitted",
			Cure: "run as root; in a container: --privileged",
		}
	}
	return &unsupported.Error{
		What: feature, Why: err.Error(),
		Cure: "Linux " + minLinux + " or later with CONFIG_DEBUG_INFO_BTF and CONFIG_BPF_EVENTS",
	}
}
