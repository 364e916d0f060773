package faultfs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"brownout/internal/sys/unsupported"
)

// Options configure a mount. The zero value selects the defaults.
type Options struct {
	// Passthrough lets the kernel read and write the backing files itself, at nearly native speed, where it supports
	// that (Linux 6.9, FUSE_PASSTHROUGH). The choice is made when a file is opened. Rules for read and write do not
	// apply to files opened that way; rules for all other classes do.
	Passthrough   bool
	Volume        Volume        // the disk's speed without faults; a non-zero value disables Passthrough
	Log           io.Writer     // destination of warnings; default os.Stderr
	CacheTTL      time.Duration // lifetime of the kernel's name and attribute cache; default 1s
	Watcher       *Watcher      // counts the store's calls, and blocks those that triggers select; may be nil
	Tallies       *TallyBook    // counts the calls of each fault; its owner gives it the rules; may be nil
	Holds         *HoldLog      // records how long each call was delayed; may be nil
	PreviousStats Stats         // the last statistics of the previous mount, if a power loss ended it

	// Lean selects low-overhead mode, which saves CPU time and disk I/O in runs that measure no latency. Nothing is
	// synced to the backing device, so only the journal decides what a power loss keeps. Requests are served one at a
	// time unless a request has to wait. The kernel caches names, attributes and listings for a long time, so backing
	// files that it has seen must change only through the mount.
	Lean bool
}

const maxWriteBytes = 1 << 20 // the kernel's limit on the size of one FUSE request

// A Server serves one mount.
type Server struct {
	backingDir, mountPoint string
	opt                    Options
	log                    *log.Logger
	fuse                   *fuse.Server // does the FUSE handshake and sends notifications; conn handles the requests
	conn                   *connection
	engine                 atomic.Pointer[Engine]
	releaseWaits           atomic.Pointer[chan struct{}] // closed to end all current waits
	rulesChanged           atomic.Pointer[chan struct{}] // closed when the rules change
	epoch                  time.Time                     // zero point of the engine's clock
	mu                     sync.Mutex                    // serializes SetRules and the closing of done
	done                   chan struct{}                 // closed by Unmount or Lose
	root                   *os.File                      // backing directory
	rootIno                uint64                        // inode number of the backing directory
	tree                   fs.InodeEmbedder              // root of the FUSE node tree

	device             uint64   // the device number of the mount
	kernelCapabilities uint64   // the FUSE features that the kernel offers
	openedNodes        sync.Map // from the inode number that the mount reports to the *fuseNode
	requestFlags       flagRecorder

	powerMu       sync.RWMutex                  // held for reading while the backing files are used
	powerOff      bool                          // power was lost; guarded by powerMu
	powerLost     atomic.Bool                   // like powerOff, but readable without the lock; suppresses the log
	armed         atomic.Bool                   // Arm has been called, so unsynced changes are recorded
	durableEvents atomic.Pointer[atomic.Uint64] // points to journal.durableEvents once Arm has been called
	// records what a power loss would discard; nil until Arm is called; guarded by powerMu
	journal *journal

	provisioning atomic.Bool // the node is still being set up; see [Server.SetProvisioning]

	counters                   *sharedCounters
	countersFile               *os.File // the memory file that holds counters
	killedWaits, releasedWaits atomic.Uint64
	panics                     atomic.Uint64
	passthroughFiles           atomic.Int64
}

// CheckSupport returns nil if this process can mount slowfs. Otherwise the error names what is missing, and matches
// [errors.ErrUnsupported] if the host lacks it.
func CheckSupport() error {
	unsupportedError := func(why, remedy string) error {
		return &unsupported.Error{What: "slowfs (FUSE)", Why: why, Cure: remedy}
	}
	f, err := os.OpenFile("/dev/fuse", os.O_RDWR|unix.O_CLOEXEC, 0) // opening the device loads the kernel module
	switch {
	case err == nil:
		defer f.Close()
	case errors.Is(err, os.ErrNotExist):
		return unsupportedError("/dev/fuse does not exist",
			"modprobe fuse; in a container: --device /dev/fuse or --privileged")
	case errors.Is(err, os.ErrPermission): // EACCES from the device's mode, or EPERM from the devices cgroup
		return unsupportedError(fmt.Sprintf("/dev/fuse cannot be opened (%v)", err),
			"run as root; in a container: --device /dev/fuse or --privileged")
	case errors.Is(err, unix.ENODEV), errors.Is(err, unix.ENXIO):
		return unsupportedError("the kernel has no FUSE", "modprobe fuse, or use a kernel with CONFIG_FUSE_FS")
	default:
		return fmt.Errorf("probe FUSE: %w", err)
	}
	const sysAdmin = 21
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	if err := unix.Capget(&header, &data[0]); err != nil {
		return fmt.Errorf("probe FUSE: %w", err)
	}
	if data[0].Effective&(1<<sysAdmin) == 0 {
		return unsupportedError("mounting needs CAP_SYS_ADMIN",
			"run as root; in a container: --privileged or --cap-add SYS_ADMIN")
	}
	return nil
}

// Mount serves the directory backing at mountpoint, initially without rules, until [Server.Unmount] or process exit.
// All users may access it with the backing files' permissions, and own what they create. Both paths are resolved now,
// so backing may be mounted over later, even by this mount.
//
// It calls mount(2) directly and needs no fusermount. The mount appears in the caller's mount namespace.
func Mount(backing, mountpoint string, opt Options) (_ *Server, err error) {
	if opt.Lean {
		opt.CacheTTL = cmp.Or(opt.CacheTTL, lowOverheadCacheTTL)
	}
	opt.CacheTTL = cmp.Or(opt.CacheTTL, time.Second)
	if opt.Log == nil {
		opt.Log = os.Stderr
	}
	opt.Passthrough = opt.Passthrough && opt.Volume == Volume{}
	s := &Server{opt: opt, done: make(chan struct{})}
	s.log = log.New(s, "slowfs: ", log.LstdFlags|log.Lmicroseconds)
	release := make(chan struct{})
	change := make(chan struct{})
	s.releaseWaits.Store(&release)
	s.rulesChanged.Store(&change)
	if err := s.createCounters(); err != nil {
		return nil, fmt.Errorf("mount slowfs: %w", err)
	}
	if s.backingDir, err = filepath.Abs(backing); err != nil {
		return nil, err
	}
	if s.mountPoint, err = filepath.Abs(mountpoint); err != nil {
		return nil, err
	}
	if s.root, err = os.OpenFile(s.backingDir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0); err != nil {
		return nil, fmt.Errorf("mount slowfs: %w", err)
	}
	defer func() {
		if err != nil {
			s.root.Close()
		}
	}()
	var st unix.Stat_t
	if err := unix.Fstat(int(s.root.Fd()), &st); err != nil {
		return nil, fmt.Errorf("mount slowfs: %w", err)
	}
	s.rootIno = st.Ino
	root, err := s.newRoot()
	if err != nil {
		return nil, fmt.Errorf("mount slowfs: %w", err)
	}
	s.tree = root
	fd, err := mountFUSE(s.mountPoint)
	if err != nil {
		return nil, errors.Join(err, CheckSupport())
	}
	s.requestFlags.RawFileSystem = fs.NewNodeFS(root, s.nodeOptions())
	tree := &s.requestFlags
	s.fuse, err = fuse.NewServer(tree, fmt.Sprintf("/dev/fd/%d", fd), s.mountOptions())
	if err != nil {
		// NewServer has closed fd
		return nil, errors.Join(fmt.Errorf("serve slowfs: %w", err), unix.Unmount(s.mountPoint, unix.MNT_DETACH))
	}
	if s.conn, err = newConnection(fd, s.fuse, tree, s.mountOptions()); err != nil {
		return nil, errors.Join(fmt.Errorf("serve slowfs: %w", err), unix.Unmount(s.mountPoint, unix.MNT_DETACH))
	}
	s.conn.preferSingleListener = opt.Lean
	s.kernelCapabilities = s.fuse.KernelSettings().Flags64()
	s.opt.Passthrough = opt.Passthrough && s.kernelAcceptsBackingFiles()
	s.device, _, _ = identifyFile(s.mountPoint) // without the device, fsyncs arrive as FUSE requests
	if err := s.SetRules(Rules{}); err != nil {
		return nil, errors.Join(err, unix.Unmount(s.mountPoint, unix.MNT_DETACH))
	}
	go func() {
		s.conn.serve()
		s.fuse.Serve() // sees that the connection has ended and closes it, which unblocks Wait
	}()
	return s, nil
}

// mountFUSE mounts a FUSE file system at a directory and returns the connection's descriptor. go-fuse could do this
// (DirectMountStrict), but every program that this process starts would inherit its descriptor. Such a program would
// keep the connection open when the server dies, so callers would hang instead of failing.
func mountFUSE(point string) (fd int, err error) {
	var st unix.Stat_t
	if err := unix.Stat(point, &st); err != nil {
		return 0, fmt.Errorf("mount slowfs at %s: %w", point, err)
	}
	fd, err = unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, fmt.Errorf("mount slowfs at %s: open /dev/fuse: %w", point, err)
	}
	// default_permissions makes the kernel check owner and mode, since the server acts as root.
	data := fmt.Sprintf("fd=%d,rootmode=%o,user_id=%d,group_id=%d,max_read=%d,allow_other,default_permissions",
		fd, st.Mode&unix.S_IFMT, os.Geteuid(), os.Getegid(), maxWriteBytes)
	if err := unix.Mount("slowfs", point, "fuse.slowfs", unix.MS_NOSUID|unix.MS_NODEV, data); err != nil {
		unix.Close(fd)
		return 0, fmt.Errorf("mount slowfs at %s: %w", point, err)
	}
	return fd, nil
}

func (s *Server) mountOptions() *fuse.MountOptions {
	return &fuse.MountOptions{
		MaxWrite:          maxWriteBytes,
		MaxStackDepth:     s.stackDepth(),
		MaxBackground:     256, // the limit on asynchronous reads and writes in flight
		ExtraCapabilities: directIOCapabilities,
		// With extended attributes, the kernel would query security.capability before every write.
		DisableXAttrs: true,
		// Only this server changes the backing files, so the kernel need not drop its cached pages whenever their times
		// change. Opening a file still drops them.
		ExplicitDataCacheControl: true,
		Logger:                   s.log,
		PanicHandler: func(v any) fuse.Status {
			if !s.Lost() {
				// Crash instead of returning EIO. The store would be blamed for the effects of an I/O error that no
				// fault injected.
				panic(v)
			}
			s.panics.Add(1)
			return fuse.EIO
		},
	}
}

func (s *Server) nodeOptions() *fs.Options {
	return &fs.Options{
		MountOptions:    *s.mountOptions(),
		EntryTimeout:    &s.opt.CacheTTL,
		AttrTimeout:     &s.opt.CacheTTL,
		NullPermissions: true, // report mode 0 as it is, instead of substituting default permissions
		Logger:          s.log,
	}
}

// SetRules applies r to all operations that begin from now on. On error the old rules stay.
func (s *Server) SetRules(r Rules) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.engine.Load()
	e, err := NewEngine(s.opt.Volume.addTo(r), before)
	if err != nil {
		return fmt.Errorf("set rules: %w", err)
	}
	e.StartTraces(time.Since(s.epoch))
	s.conn.updateAndTuneSysmon(func() { s.conn.hasRules = slices.ContainsFunc(Ops, e.HasRulesFor) })
	s.engine.Store(e)
	next := make(chan struct{})
	close(*s.rulesChanged.Swap(&next))
	if before != nil && (r.hasCorruption() || before.rules.hasCorruption()) {
		go s.invalidatePageCache() // in the background, because it may block on reads that hang
	}
	if r.Release {
		next := make(chan struct{})
		close(*s.releaseWaits.Swap(&next))
	}
	return nil
}

// invalidatePageCache drops the kernel's cached contents of all files, so that they are read again. Corrupted data must
// not stay cached after the fault, and clean cached data must not hide the fault.
func (s *Server) invalidatePageCache() {
	if s.fuse == nil || s.tree == nil {
		return
	}
	var walk func(n *fs.Inode)
	walk = func(n *fs.Inode) {
		if !n.IsDir() {
			_ = n.NotifyContent(0, 0) // fails with ENOENT if the kernel has not cached the file
		}
		for _, c := range n.Children() {
			walk(c)
		}
	}
	walk(s.tree.EmbeddedInode())
}

// Stats returns the server's counters.
func (s *Server) Stats() Stats {
	st := Stats{
		Ops:     make(map[Op]OpStats, len(Ops)),
		Waiting: s.counters.waitingOps.Load(), Killed: s.killedWaits.Load(), Released: s.releasedWaits.Load(),
		Passthrough: s.passthroughFiles.Load(), Panics: s.panics.Load(),
		Locking: s.counters.lockingOps.Load(), PassesThrough: s.passesThrough(),
		Limits: s.engine.Load().limitStats(""), Misses: s.engine.Load().Misses(),
	}
	for i, op := range Ops {
		o := s.counters.classes[i].stats(time.Since(s.epoch))
		o.Total = o.Own.Plus(s.opt.PreviousStats.Ops[op].Total)
		st.Ops[op] = o
	}
	s.powerMu.RLock()
	defer s.powerMu.RUnlock()
	if s.journal != nil {
		st.Unsynced = s.journal.countTearableFiles()
	}
	return st
}

// Arm prepares for a simulated power loss: it starts to record unsynced changes. Existing data counts as durable. Each
// overwrite then costs an extra read; see [journal].
func (s *Server) Arm(k Keep) error {
	s.powerMu.Lock()
	defer s.powerMu.Unlock()
	if s.powerOff {
		return errPowerLost
	}
	if s.journal != nil {
		s.journal.enableLossKinds(k)
		return nil
	}
	if n := s.passthroughFiles.Load(); n > 0 {
		return fmt.Errorf("arm slowfs: %d open files bypass slowfs (FUSE passthrough), "+
			"so their writes cannot be undone", n)
	}
	root, err := unix.Openat(int(s.root.Fd()), ".", unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("arm slowfs: %w", err)
	}
	if s.journal, err = newJournal(root, k); err != nil {
		return errors.Join(fmt.Errorf("arm slowfs: %w", err), unix.Close(root))
	}
	s.journal.skipBackingSync = s.opt.Lean
	s.durableEvents.Store(&s.journal.durableEvents)
	s.armed.Store(true)
	return nil
}

// Syncfs serves a syncfs(2) or sync(2) of the thread tid, as an operation of the class [Fsync]. The
// kernel does not pass these calls on to a FUSE server, so the caller has to intercept them.
// Dirty pages of shared mappings are still in the kernel, and are not covered.
func (s *Server) Syncfs(tid int) syscall.Errno {
	return s.handleMetadataCall(interruptedContext(&fuse.Caller{Pid: uint32(tid)}),
		newPathCall("fsync", "."), s.syncAll)
}

// MakeDurable makes everything on the disk durable, whatever rules are active.
func (s *Server) MakeDurable() error {
	if _, errno := s.runIfPowered(s.syncAll); errno != 0 {
		return fmt.Errorf("sync slowfs: %w", errno)
	}
	return nil
}

func (s *Server) syncAll() (int, syscall.Errno) {
	if s.journal == nil {
		return 0, 0
	}
	return 0, errnoOf(s.journal.syncAll())
}

var errPowerLost = errors.New("slowfs has lost power")

// LosePower simulates a power loss: it rolls back unsynced changes in the backing files and fails all later operations.
// It also unmounts the file system; a new mount shows what is left. The arguments select the kind of loss:
//
//   - If tornShare is not negative, only each file's last write is damaged, and that share of it survives.
//   - If loseNames is set, names in unsynced directories are lost.
//   - If zeroFill is set, files that have grown keep their size, and the lost bytes read as zeros.
func (s *Server) LosePower(tornShare float64, loseNames, zeroFill bool) (loss Loss, err error) {
	s.powerMu.Lock()
	defer s.powerMu.Unlock()
	j := s.journal
	switch {
	case s.powerOff:
		return loss, errPowerLost
	case j == nil:
		return loss, errors.New("slowfs was not armed: it has no journal of unsynced changes")
	case tornShare >= 0 && !j.tracksTornWrites:
		return loss, errors.New("slowfs was not armed for a torn write")
	case loseNames && !j.strictModel:
		return loss, errors.New("slowfs was not armed to lose names of directories that were not synced")
	}
	s.powerOff = true
	s.powerLost.Store(true)
	j.zeroFill = zeroFill
	if tornShare >= 0 {
		loss, err = j.tearLastWrites(tornShare)
	} else {
		loss, err = j.losePower(loseNames)
	}
	s.journal = nil
	err = errors.Join(err, unix.Close(j.rootFD))
	s.mu.Lock()
	select {
	case <-s.done:
	default:
		close(s.done) // makes Wait return nil, because the server was stopped on purpose
	}
	s.mu.Unlock()
	// MNT_FORCE aborts the connection, because files that are still open belong to the disk that lost power.
	return loss, errors.Join(err, unix.Unmount(s.mountPoint, unix.MNT_DETACH|unix.MNT_FORCE))
}

// Write writes a line to [Options.Log]. After a simulated power loss it discards the line.
func (s *Server) Write(line []byte) (int, error) {
	if s.powerLost.Load() {
		return len(line), nil
	}
	return s.opt.Log.Write(line)
}

// Lost reports whether the server has simulated a power loss.
func (s *Server) Lost() bool { return s.powerLost.Load() }

// Unmount unmounts the file system and stops the server. If files are open, the mount is only detached, the server
// keeps running until they are closed, and the error matches EBUSY.
func (s *Server) Unmount() error {
	err := unix.Unmount(s.mountPoint, 0)
	if errors.Is(err, unix.EBUSY) {
		err = errors.Join(fmt.Errorf("unmount %s: files are open: %w", s.mountPoint, err),
			unix.Unmount(s.mountPoint, unix.MNT_DETACH))
		return err
	}
	if err != nil {
		return fmt.Errorf("unmount %s: %w", s.mountPoint, err)
	}
	s.mu.Lock()
	select {
	case <-s.done:
	default:
		close(s.done)
	}
	s.mu.Unlock()
	return s.Wait()
}

// Wait returns when the server has stopped: nil after [Server.Unmount], and an error if another process unmounted it or
// aborted the connection.
func (s *Server) Wait() error {
	s.fuse.Wait()
	s.root.Close()
	select {
	case <-s.done:
		return nil
	default:
		return fmt.Errorf("slowfs at %s: the connection ended: %w", s.mountPoint, syscall.ENOTCONN)
	}
}
