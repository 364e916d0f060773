package faultfs

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"

	"brownout/internal/dev/needs"
)

const childEnv = "BROWNOUT_TEST_CHILD"

// TestMain runs the tests in their own mount namespace. The server runs in a separate process, as in a node, because a
// process that uses the mount must not serve it.
func TestMain(m *testing.M) {
	needs.DefaultTier()
	switch os.Getenv(childEnv) {
	case "":
		if needs.Root.Check() == "" {
			os.Exit(rerunInMountNamespace())
		}
	case "serve":
		runServerProcess(os.Args[1], os.Args[2], os.Args[3])
		os.Exit(0)
	case "sync": // write and fsync in a loop, for at most a minute
		f, err := os.Create(os.Args[1])
		fmt.Println(err)
		for end := time.Now().Add(time.Minute); time.Now().Before(end); {
			_, _ = f.WriteAt(make([]byte, 4096), 0)
			_ = f.Sync()
		}
		os.Exit(0)
	case "user": // runs as an unprivileged user
		fmt.Println(checkUnprivilegedAccess(os.Args[1]))
		os.Exit(0)
	}
	os.Exit(m.Run())
}

func rerunInMountNamespace() int {
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env = append(os.Environ(), childEnv+"=inside")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	err := cmd.Run()
	if cmd.ProcessState == nil {
		fmt.Println(err)
		return 1
	}
	return cmd.ProcessState.ExitCode()
}

// A serverRequest is a command from a test to the server process.
type serverRequest struct {
	Rules   *Rules
	Unmount bool
	// Arm starts recording unsynced changes.
	Arm bool
	// Lose simulates a power loss, and then mounts the file system again and resumes recording unsynced changes.
	Lose bool
	// Torn is the share of each last write that survives Lose. If it is negative, no write is torn.
	Torn float64
	// Names selects the strict durability model, in which a power loss also discards names in unsynced directories.
	Names   bool
	Collect bool          // run a garbage collection
	RawPoll time.Duration // makes a listener wait this long in a raw system call
	Syncfs  bool
	Wait    time.Duration // advances the journal's clock by this much
}

type serverResponse struct {
	Error string
	Stats Stats
	Loss  Loss
	CPU   time.Duration // CPU time that the server has used so far
}

// runServerProcess mounts slowfs and executes the requests that arrive on standard input.
func runServerProcess(backing, point, mode string) {
	opt := Options{Passthrough: mode == "passthrough", Lean: strings.Contains(mode, "lean")}
	if strings.Contains(mode, "watched") {
		opt.Watcher = new(Watcher)
	}
	out, in := json.NewEncoder(os.Stdout), json.NewDecoder(os.Stdin)
	s, err := Mount(backing, point, opt)
	_ = out.Encode(serverResponse{Error: fmt.Sprint(err)})
	if err != nil {
		return
	}
	keep := Keep{Torn: true}
	for {
		var o serverRequest
		if in.Decode(&o) != nil {
			return
		}
		var err error
		var loss Loss
		switch {
		case o.Arm:
			keep.Names = o.Names
			err = s.Arm(keep)
		case o.Lose:
			if opt.Watcher != nil {
				opt.Watcher.Started()
			}
			loss, err = s.LosePower(o.Torn, o.Names, false)
			if err == nil {
				s, err = Mount(backing, point, opt)
			}
			if err == nil {
				err = s.Arm(keep)
			}
		case o.Syncfs:
			if errno := s.Syncfs(os.Getppid()); errno != 0 {
				err = errno
			}
		case o.Wait > 0:
			s.powerMu.Lock()
			s.journal.epoch = s.journal.epoch.Add(-o.Wait)
			s.powerMu.Unlock()
		case o.Rules != nil:
			err = s.SetRules(*o.Rules)
		case o.Unmount:
			err = s.Unmount()
		case o.RawPoll > 0:
			s.conn.yieldAfterNanos.Store(int64(o.RawPoll))
		case o.Collect:
			runtime.GC()
		}
		var cpu unix.Timespec
		_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &cpu)
		_ = out.Encode(serverResponse{fmt.Sprint(err), s.Stats(), loss, time.Duration(cpu.Nano())})
	}
}

// A testMount is a slowfs mount and its server process.
type testMount struct {
	t                   testing.TB
	backing, mountPoint string
	cmd                 *exec.Cmd
	mu                  sync.Mutex
	in                  *json.Encoder
	out                 *json.Decoder
}

func newTestMount(t testing.TB, mode string) *testMount {
	t.Helper()
	needs.Host(t, needs.Root, needs.Need{Name: "fuse", Probe: func() error { return CheckSupport() }})
	m := &testMount{t: t, backing: needs.DiskDir(t), mountPoint: t.TempDir()}
	m.cmd = exec.Command("/proc/self/exe", m.backing, m.mountPoint, mode)
	m.cmd.Env = append(os.Environ(), childEnv+"=serve")
	m.cmd.Stderr = os.Stderr
	m.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	w, err := m.cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	r, err := m.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := m.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = m.cmd.Process.Kill()
		_ = m.cmd.Wait()
		_ = unix.Unmount(m.mountPoint, unix.MNT_DETACH)
	})
	m.in, m.out = json.NewEncoder(w), json.NewDecoder(r)
	m.readResponse()
	return m
}

func (m *testMount) readResponse() serverResponse {
	m.t.Helper()
	var a serverResponse
	if err := m.out.Decode(&a); err != nil || a.Error != "<nil>" {
		m.t.Fatalf("server: %s %v", a.Error, err)
	}
	return a
}

func (m *testMount) roundTrip(o serverRequest) serverResponse {
	m.t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.in.Encode(o); err != nil {
		m.t.Fatal(err)
	}
	return m.readResponse()
}

func (m *testMount) send(o serverRequest) Stats { m.t.Helper(); return m.roundTrip(o).Stats }

// losePower simulates a power loss. torn is the share of each last write that survives; if it is negative, no write is
// torn.
func (m *testMount) losePower(torn float64) Loss {
	m.t.Helper()
	return m.roundTrip(serverRequest{Lose: true, Torn: torn}).Loss
}

func (m *testMount) setDelay(op Op, add time.Duration) {
	m.t.Helper()
	m.send(serverRequest{Rules: &Rules{Delay: map[Op][]Delay{op: {{Add: add}}}}})
}

func (m *testMount) clearRules()  { m.t.Helper(); m.send(serverRequest{Rules: &Rules{}}) }
func (m *testMount) stats() Stats { m.t.Helper(); return m.send(serverRequest{}) }

func (m *testMount) path(name string) string { return filepath.Join(m.mountPoint, name) }

// timeCalls calls f n times and returns the durations, sorted.
func timeCalls(t testing.TB, n int, f func(i int) error) []time.Duration {
	t.Helper()
	ds := make([]time.Duration, n)
	for i := range ds {
		begin := time.Now()
		if err := f(i); err != nil {
			t.Fatal(err)
		}
		ds[i] = time.Since(begin)
	}
	slices.Sort(ds)
	return ds
}

func median(ds []time.Duration) time.Duration { return ds[len(ds)/2] }

func createFile(t testing.TB, path string) *os.File {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

// Each operation waits once, for at least the delay, and only for a rule of its class. BenchmarkAccuracy measures the
// excess.
func TestDelayRuleDelaysEachMatchingOperationOnce(t *testing.T) {
	m := newTestMount(t, "")
	f := createFile(t, m.path("f"))
	block := make([]byte, 4096)
	cold, err := os.OpenFile(m.path("f"), os.O_RDWR|unix.O_DIRECT, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer cold.Close()
	aligned, err := unix.Mmap(-1, 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(aligned)
	d, err := os.Open(m.mountPoint)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	for _, tt := range []struct {
		name  string
		op    Op
		other Op
		do    func(i int) error
	}{
		{"fdatasync", Fsync, Write, func(i int) error {
			_, err := f.WriteAt(block, int64(i)*4096)
			return errors.Join(err, unix.Fdatasync(int(f.Fd())))
		}},
		{"fsync", Fsync, Rename, func(i int) error { _, err := f.WriteAt(block, 0); return errors.Join(err, f.Sync()) }},
		{"fsync of a directory", Fsync, Open, func(int) error { return d.Sync() }},
		{"write", Write, Read, func(i int) error { _, err := f.WriteAt(block, int64(i)*4096); return err }},
		{"read with O_DIRECT", Read, Write, func(int) error { _, err := cold.ReadAt(aligned, 0); return err }},
		{"open", Open, Read, func(int) error {
			f, err := os.Open(m.path("f"))
			if err == nil {
				f.Close()
			}
			return err
		}},
		{"create", Open, Meta, func(i int) error {
			f, err := os.Create(m.path(fmt.Sprintf("new%d-%d", i, time.Now().UnixNano())))
			if err == nil {
				f.Close()
			}
			return err
		}},
		{"rename", Rename, Open, func(i int) error {
			a, b := m.path("a"), m.path("b")
			if _, err := os.Lstat(a); err != nil {
				a, b = b, a
			}
			return os.Rename(a, b)
		}},
		{"truncate", Meta, Rename, func(i int) error { return f.Truncate(int64(8192 + i)) }},
		{"all", All, "", func(int) error { return f.Sync() }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if err := os.WriteFile(m.path("a"), nil, 0o644); err != nil {
				t.Fatal(err)
			}
			_ = os.Remove(m.path("b"))
			const n = 15
			// delays runs the operation n times, and returns the number of delays and the shortest duration.
			delays := func() (count int, shortest time.Duration) {
				before := m.stats()
				shortest = timeCalls(t, n, tt.do)[0]
				for op, now := range m.stats().Ops {
					count += int(now.Delayed - before.Ops[op].Delayed)
				}
				return count, shortest
			}
			for _, add := range []time.Duration{5 * time.Millisecond, 20 * time.Millisecond} {
				m.setDelay(tt.op, add)
				if count, shortest := delays(); count != n || shortest < add {
					t.Errorf("+%v: %d delays in %d operations, of which the shortest took %v", add, count, n, shortest)
				}
			}
			// the fdatasync case also writes, so a rule for writes would delay it
			if tt.other != "" && tt.name != "fdatasync" {
				m.setDelay(tt.other, 20*time.Millisecond)
				if count, _ := delays(); count != 0 {
					t.Errorf("%d delays by a rule for %s", count, tt.other)
				}
			}
			m.clearRules()
			if count, _ := delays(); count != 0 {
				t.Errorf("%d delays after the heal", count)
			}
		})
	}
	s := m.stats()
	fs := s.Ops[Fsync]
	if fs.Delayed < 60 || fs.N < fs.Delayed || fs.Delay < 60*5*time.Millisecond || fs.MaxDelay < 20*time.Millisecond ||
		fs.Backing == 0 || len(fs.Delays) == 0 || len(fs.Backings) == 0 {
		t.Errorf("fsyncs counted: %+v", fs)
	}
	if s.Ops[Write].Bytes == 0 || s.Ops[Read].Bytes == 0 || s.Panics != 0 || s.Waiting != 0 {
		t.Errorf("counted: %+v", s)
	}
}

// The requested failure rate must be the rate that a program sees, both through the page cache and with O_DIRECT.
func TestReadErrorRuleFailsReadsAtRequestedRate(t *testing.T) {
	m := newTestMount(t, "")
	block := make([]byte, 4096)
	if _, err := createFile(t, m.path("f")).WriteAt(block, 0); err != nil {
		t.Fatal(err)
	}
	aligned, err := unix.Mmap(-1, 0, len(block), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(aligned)
	for name, flag := range map[string]int{"cached": 0, "direct": unix.O_DIRECT} {
		f, err := os.OpenFile(m.path("f"), os.O_RDONLY|flag, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		m.send(serverRequest{Rules: &Rules{Seed: 3, Error: []Error{{ID: 1, Op: Read, Errno: syscall.EIO, Share: 0.3}}}})
		const n = 600
		failed := 0
		for range n {
			if err := unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
				t.Fatal(err)
			}
			if _, err := f.ReadAt(aligned, 0); errors.Is(err, syscall.EIO) {
				failed++
			} else if err != nil {
				t.Fatal(err)
			}
		}
		if got := float64(failed) / n; got < 0.2 || got > 0.4 {
			t.Errorf("%s: %.0f %% of reads fail, want 30 %%", name, 100*got)
		}
		m.clearRules()
		if _, err := f.ReadAt(aligned, 0); err != nil {
			t.Errorf("%s, healed: %v", name, err)
		}
	}
}

// slowfs must behave like an ordinary file system, and mirror its changes in the backing directory.
func TestMountBehavesLikeAnOrdinaryFileSystem(t *testing.T) {
	m := newTestMount(t, "")
	f := createFile(t, m.path("f"))
	check := func(what string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
	}
	_, err := f.WriteString("hello")
	check("write", err)
	check("fallocate", unix.Fallocate(int(f.Fd()), 0, 0, 1<<16))
	check("truncate", f.Truncate(5))
	check("rename", os.Rename(m.path("f"), m.path("g")))
	b, err := os.ReadFile(filepath.Join(m.backing, "g"))
	if string(b) != "hello" {
		t.Errorf("backing holds %q, %v", b, err)
	}
	ap, err := os.OpenFile(m.path("g"), os.O_APPEND|os.O_WRONLY, 0)
	check("open to append", err)
	_, err = ap.WriteString(" world")
	check("append", errors.Join(err, ap.Close()))
	if b, err := os.ReadFile(m.path("g")); string(b) != "hello world" {
		t.Errorf("read %q, %v", b, err)
	}
	check("link", os.Link(m.path("g"), m.path("h")))
	check("symlink", os.Symlink("g", m.path("s")))
	if b, err := os.ReadFile(m.path("s")); string(b) != "hello world" {
		t.Errorf("read by link %q, %v", b, err)
	}
	check("mkdir", os.MkdirAll(m.path("d/e"), 0o777))
	if err := os.Rename(m.path("d"), m.path("d/e/x")); err == nil {
		t.Error("a directory was moved into itself")
	}
	entries, err := os.ReadDir(m.mountPoint)
	if len(entries) != 4 || err != nil {
		t.Errorf("entries = %v, %v; want 4", entries, err)
	}
	check("unlink an open file", os.Remove(m.path("g")))
	check("unlink its other name", os.Remove(m.path("h")))
	_, err = f.WriteAt([]byte("J"), 0)
	check("write after unlink", err)
	got := make([]byte, 5)
	_, err = f.ReadAt(got, 0)
	if string(got) != "Jello" {
		t.Errorf("read after unlink %q, %v", got, err)
	}
	time.Sleep(1100 * time.Millisecond) // wait until the kernel's cached attributes have expired
	if st, err := f.Stat(); err != nil || st.Size() != 11 {
		t.Errorf("stat after unlink = %v, %v", st, err)
	}
	check("sync after unlink", f.Sync())
	check("truncate after unlink", f.Truncate(1))
	// Some stores use a shared writable mapping.
	mm := createFile(t, m.path("m"))
	check("size", mm.Truncate(8192))
	mem, err := unix.Mmap(int(mm.Fd()), 0, 8192, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	check("mmap", err)
	copy(mem[4096:], "mapped")
	check("msync", unix.Msync(mem, unix.MS_SYNC))
	check("munmap", unix.Munmap(mem))
	if b, err := os.ReadFile(filepath.Join(m.backing, "m")); err != nil || string(b[4096:4102]) != "mapped" {
		t.Errorf("backing of a mapping: %v", err)
	}
	// A write with O_DSYNC causes an fsync request, so fsync rules also slow down programs that use the flag.
	before := m.stats().Ops[Fsync].N
	ds, err := os.OpenFile(m.path("ds"), os.O_CREATE|os.O_WRONLY|unix.O_DSYNC, 0o644)
	check("open O_DSYNC", err)
	_, err = ds.WriteString("x")
	check("write O_DSYNC", errors.Join(err, ds.Close()))
	t.Logf("a write with O_DSYNC is %d fsyncs", m.stats().Ops[Fsync].N-before)
	// The kernel handles locks itself.
	l1, l2 := createFile(t, m.path("lock")), createFile(t, m.path("lock"))
	check("flock", unix.Flock(int(l1.Fd()), unix.LOCK_EX|unix.LOCK_NB))
	if err := unix.Flock(int(l2.Fd()), unix.LOCK_EX|unix.LOCK_NB); !errors.Is(err, unix.EWOULDBLOCK) {
		t.Errorf("second flock = %v", err)
	}
	if s := m.stats(); s.Panics != 0 {
		t.Errorf("%d panics", s.Panics)
	}
}

func TestNewFilesGetThePermissionsThatTheCallerRequested(t *testing.T) {
	m := newTestMount(t, "")
	old := unix.Umask(0)
	defer unix.Umask(old)
	f, err := os.OpenFile(m.path("f"), os.O_CREATE|os.O_WRONLY, 0o666)
	if err != nil {
		t.Fatal(err)
	}
	f.Close()
	if err := os.Mkdir(m.path("d"), 0o777); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]os.FileMode{"f": 0o666, "d": 0o777 | os.ModeDir} {
		for _, dir := range []string{m.mountPoint, m.backing} {
			if st, err := os.Stat(filepath.Join(dir, name)); err != nil || st.Mode() != want {
				t.Errorf("mode of %s = %v, %v; want %v", filepath.Join(dir, name), st.Mode(), err, want)
			}
		}
	}
}

const unprivilegedUID = 54321

// checkUnprivilegedAccess uses the mount as an unprivileged node would. It returns an error if an allowed access fails
// or a forbidden one succeeds.
func checkUnprivilegedAccess(dir string) error {
	name := filepath.Join(dir, "theirs/f")
	if err := os.WriteFile(name, []byte("x"), 0o600); err != nil {
		return err
	}
	if err := os.Rename(name, name+"2"); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "x"), nil, 0o600); !errors.Is(err, os.ErrPermission) {
		return fmt.Errorf("could write to root's directory: %v", err)
	}
	if b, err := os.ReadFile(filepath.Join(dir, "secret")); !errors.Is(err, os.ErrPermission) {
		return fmt.Errorf("could read root's file: %q, %v", b, err)
	}
	if err := os.Symlink("/etc/shadow", filepath.Join(dir, "theirs/link")); err != nil {
		return err
	}
	if _, err := os.ReadFile(filepath.Join(dir, "theirs/link")); err == nil {
		return errors.New("could read a file of the host by a link")
	}
	return nil
}

func TestPermissionsApplyToUnprivilegedUsers(t *testing.T) {
	m := newTestMount(t, "")
	for dir := m.mountPoint; len(dir) > 4; dir = filepath.Dir(dir) { // let other users reach the mount point
		st, err := os.Stat(dir)
		if err == nil && st.Mode()&0o005 != 0o005 {
			if err := os.Chmod(dir, st.Mode()|0o055); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := errors.Join(os.Mkdir(m.path("theirs"), 0o700), os.Chown(m.path("theirs"), unprivilegedUID,
		unprivilegedUID), os.WriteFile(m.path("secret"), []byte("s"), 0o600)); err != nil {
		t.Fatal(err)
	}
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	bin, err := os.Open(exe) // other users may have no access to the binary's directory
	if err != nil {
		t.Fatal(err)
	}
	defer bin.Close()
	cmd := exec.Command("/proc/self/fd/3", m.mountPoint)
	cmd.ExtraFiles = []*os.File{bin}
	cmd.Env = append(os.Environ(), childEnv+"=user")
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: unprivilegedUID, Gid: unprivilegedUID}, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.CombinedOutput()
	if strings.TrimSpace(string(out)) != "<nil>" || err != nil {
		t.Fatalf("as another user: %s, %v", out, err)
	}
	st, err := os.Stat(filepath.Join(m.backing, "theirs/f2"))
	if err != nil || st.Sys().(*syscall.Stat_t).Uid != unprivilegedUID || st.Mode() != 0o600 {
		t.Errorf("the file belongs to %v, %v", st, err)
	}
}

func timeBoltPuts(t testing.TB, dir string, n int) []time.Duration {
	t.Helper()
	db, err := bbolt.Open(filepath.Join(dir, "bolt"), 0o600, &bbolt.Options{Timeout: 10 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	value := make([]byte, 1024)
	ds := timeCalls(t, n, func(i int) error {
		return db.Update(func(tx *bbolt.Tx) error {
			b, err := tx.CreateBucketIfNotExists([]byte("b"))
			if err != nil {
				return err
			}
			return b.Put(fmt.Appendf(nil, "%08d", i), value)
		})
	})
	if err := db.View(func(tx *bbolt.Tx) error {
		if got := tx.Bucket([]byte("b")).Stats().KeyN; got != n {
			return fmt.Errorf("%d keys, want %d", got, n)
		}
		for err := range tx.Check() {
			return err
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return ds
}

func timeWALAppends(t testing.TB, dir string, n int) []time.Duration {
	t.Helper()
	dir = filepath.Join(dir, "wal")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	open := func() (*wal.WAL, func() error) {
		meta := &metadb.BoltMetaDB{} // raft-wal's Close does not close the meta store
		w, err := wal.Open(dir, wal.WithSegmentSize(256<<10), wal.WithMetaStore(meta))
		if err != nil {
			t.Fatal(err)
		}
		return w, func() error { return errors.Join(w.Close(), meta.Close()) }
	}
	w, closeWAL := open()
	first, err := w.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	data := make([]byte, 1024)
	ds := timeCalls(t, n, func(i int) error {
		return w.StoreLogs([]*raft.Log{{Index: first + uint64(i) + 1, Term: 1, Data: data}})
	})
	if err := closeWAL(); err != nil {
		t.Fatal(err)
	}
	w, closeWAL = open()
	defer closeWAL()
	var l raft.Log
	if last, err := w.LastIndex(); err != nil || last != first+uint64(n) || w.GetLog(last, &l) != nil ||
		len(l.Data) != 1024 {
		t.Errorf("after reopening the last index is %d, %v; want %d", last, err, first+uint64(n))
	}
	return ds
}

func TestLiveFsyncDelaySlowsDownBoltDBAndRaftWAL(t *testing.T) {
	for _, mode := range []string{"", "passthrough"} {
		t.Run("slowfs "+mode, func(t *testing.T) {
			m := newTestMount(t, mode)
			// 600 appends fill several segments
			before, beforeWal := timeBoltPuts(t, m.mountPoint, 100), timeWALAppends(t, m.mountPoint, 600)
			m.setDelay(Fsync, 5*time.Millisecond)
			bolt, logs := timeBoltPutsInSubdir(t, m.mountPoint, 20), timeWALAppends(t, m.mountPoint, 20)
			if bolt[0] < 5*time.Millisecond || logs[0] < 5*time.Millisecond {
				t.Errorf("with slow fsyncs the shortest put took %v, the shortest append %v", bolt[0], logs[0])
			}
			s := m.stats()
			t.Logf("put %v then %v, append %v then %v; %d writes seen, %d files passed through", median(before),
				median(bolt), median(beforeWal), median(logs), s.Ops[Write].N, s.Passthrough)
			if s.Panics != 0 {
				t.Errorf("%d panics", s.Panics)
			}
			if mode == "" && s.Ops[Write].N == 0 {
				t.Error("no writes were seen")
			}
		})
	}
}

func timeBoltPutsInSubdir(t testing.TB, dir string, n int) []time.Duration {
	t.Helper()
	sub := filepath.Join(dir, "again")
	if err := os.MkdirAll(sub, 0o755); err != nil {
		t.Fatal(err)
	}
	return timeBoltPuts(t, sub, n)
}

func TestDelayedFsyncsDoNotBlockWrites(t *testing.T) { runInBothServerModes(t, checkWritesNotBlocked) }

func checkWritesNotBlocked(t *testing.T, m *testMount) {
	f := createFile(t, m.path("f"))
	m.setDelay(Fsync, time.Minute)
	const waiting = 8
	var wg sync.WaitGroup
	for i := range waiting {
		g := createFile(t, m.path(fmt.Sprint("g", i)))
		wg.Go(func() { _ = g.Sync() })
	}
	for m.stats().Waiting < waiting {
		time.Sleep(time.Millisecond)
	}
	timeCalls(t, 200, func(i int) error { _, err := f.WriteAt(make([]byte, 512), int64(i)); return err })
	if s := m.stats(); s.Waiting != waiting {
		t.Errorf("%d fsyncs still wait after the writes, want %d", s.Waiting, waiting)
	}
	m.send(serverRequest{Rules: &Rules{Release: true}})
	wg.Wait()
}

// startSyncLoop starts a process that writes and syncs in a loop, and returns once the server is delaying one of its
// calls.
func startSyncLoop(t *testing.T, m *testMount) *exec.Cmd {
	t.Helper()
	cmd := exec.Command("/proc/self/exe", m.path("synced"))
	cmd.Env = append(os.Environ(), childEnv+"=sync")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	for end := time.Now().Add(20 * time.Second); m.stats().Waiting == 0; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("nobody waits")
		}
	}
	return cmd
}

func TestKillingAProcessEndsItsDelayedFsync(t *testing.T) {
	for _, interrupted := range []bool{false, true} {
		t.Run(fmt.Sprintf("interrupted before: %v", interrupted), func(t *testing.T) {
			m := newTestMount(t, "")
			m.setDelay(Fsync, 30*time.Second)
			cmd := startSyncLoop(t, m)
			// FUSE interrupts a request only once, so the server is not notified of the kill that follows
			if interrupted {
				if err := cmd.Process.Signal(syscall.SIGURG); err != nil {
					t.Fatal(err)
				}
				time.Sleep(50 * time.Millisecond)
				if s := m.stats(); s.Waiting != 1 || s.Killed != 0 {
					t.Errorf("a signal that kills nobody ended the wait: %+v", s)
				}
			}
			if err := cmd.Process.Kill(); err != nil {
				t.Fatal(err)
			}
			_ = cmd.Wait()
			if s := m.stats(); s.Killed != 1 || s.Waiting != 0 {
				t.Errorf("counted: %+v", s)
			}
		})
	}
}

// Clearing the rules does not end a delay that is in progress. Only [Rules.Release] does.
func TestClearingADelayRuleDoesNotUnblockAnFsyncInProgress(t *testing.T) {
	m := newTestMount(t, "")
	m.setDelay(Fsync, 30*time.Second)
	f := createFile(t, m.path("f"))
	done := make(chan time.Duration)
	begin := time.Now()
	go func() { _ = f.Sync(); done <- time.Since(begin) }()
	for m.stats().Waiting == 0 {
		time.Sleep(time.Millisecond)
	}
	m.clearRules()
	select {
	case d := <-done:
		t.Errorf("healing alone ended a wait after %v", d)
	case <-time.After(100 * time.Millisecond):
	}
	m.send(serverRequest{Rules: &Rules{Release: true}})
	select {
	case <-done:
	case <-time.After(10 * time.Second):
		t.Error("a released wait goes on")
	}
	if s := m.stats(); s.Released != 1 {
		t.Errorf("counted: %+v", s)
	}
}

func TestCallsFailWithENOTCONNAfterServerDies(t *testing.T) {
	m := newTestMount(t, "")
	m.setDelay(Fsync, 30*time.Second)
	f := createFile(t, m.path("f"))
	failed := make(chan error)
	go func() { failed <- f.Sync() }()
	for m.stats().Waiting == 0 {
		time.Sleep(time.Millisecond)
	}
	if err := m.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = m.cmd.Wait()
	select {
	case err := <-failed:
		if !errors.Is(err, syscall.ECONNABORTED) && !errors.Is(err, syscall.ENOTCONN) {
			t.Errorf("a waiting fsync returned %v", err)
		}
	case <-time.After(10 * time.Second):
		t.Fatal("a caller hangs on a dead server")
	}
	// The kernel may have cached the attributes of "f". For a new name it has to ask the server.
	if _, err := os.Stat(m.path("g")); !errors.Is(err, syscall.ENOTCONN) {
		t.Errorf("stat = %v, want ENOTCONN", err)
	}
	if err := unix.Unmount(m.mountPoint, unix.MNT_DETACH); err != nil {
		t.Error(err)
	}
}

func TestUnmountEmptiesMountPointAndKeepsBackingFiles(t *testing.T) {
	m := newTestMount(t, "")
	f, err := os.Create(m.path("f"))
	if err != nil {
		t.Fatal(err)
	}
	f.Close()
	m.send(serverRequest{Unmount: true})
	if es, err := os.ReadDir(m.mountPoint); err != nil || len(es) != 0 {
		t.Errorf("after unmounting: %v, %v", es, err)
	}
	if es, err := os.ReadDir(m.backing); err != nil || len(es) != 1 {
		t.Errorf("backing: %v, %v", es, err)
	}
}

func TestMountIsInvisibleOutsideItsNamespace(t *testing.T) {
	m := newTestMount(t, "")
	here, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		t.Fatal(err)
	}
	out, err := os.ReadFile(fmt.Sprintf("/proc/%d/mounts", os.Getppid()))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(here), m.mountPoint+" fuse.slowfs") {
		t.Errorf("not mounted here:\n%s", here)
	}
	if strings.Contains(string(out), m.mountPoint) {
		t.Errorf("seen outside:\n%s", out)
	}
}

func TestFUSEDescriptorIsCloseOnExec(t *testing.T) {
	m := newTestMount(t, "")
	fds, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", m.cmd.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	found := false
	for _, fd := range fds {
		if to, _ := os.Readlink(fd); to != "/dev/fuse" {
			continue
		}
		found = true
		info, err := os.ReadFile(strings.Replace(fd, "/fd/", "/fdinfo/", 1))
		if err != nil {
			t.Fatal(err)
		}
		var flags int
		if _, after, ok := strings.Cut(string(info), "flags:\t"); ok {
			_, _ = fmt.Sscanf(after, "%o", &flags)
		}
		if flags&unix.O_CLOEXEC == 0 {
			t.Errorf("%s is open to children: %s", fd, info)
		}
	}
	if !found {
		t.Error("no connection found")
	}
}

func TestMountFailsIfADirectoryIsMissing(t *testing.T) {
	needs.Host(t, needs.Root)
	for _, tt := range []struct{ name, backing, point string }{
		{"no backing directory", filepath.Join(t.TempDir(), "none"), t.TempDir()},
		{"no mount point", t.TempDir(), filepath.Join(t.TempDir(), "none")},
	} {
		if s, err := Mount(tt.backing, tt.point, Options{Log: io.Discard}); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: %v, %v; want not exist", tt.name, s, err)
		}
	}
}

func TestProbeReportsMissingFUSESupport(t *testing.T) {
	needs.Host(t, needs.Root)
	if err := unix.Mount("none", "/dev", "tmpfs", 0, ""); err != nil { // affects only the tests' own mount namespace
		t.Fatal(err)
	}
	defer unix.Unmount("/dev", unix.MNT_DETACH)
	err := CheckSupport()
	if !errors.Is(err, errors.ErrUnsupported) ||
		!strings.Contains(err.Error(), "/dev/fuse does not exist (modprobe fuse; in a container: --device /dev/fuse") {
		t.Errorf("without /dev/fuse: %v", err)
	}
	if _, err := Mount(t.TempDir(), t.TempDir(), Options{}); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("mount without /dev/fuse: %v", err)
	}
	// Create a device without a driver, as if the kernel module were missing.
	if err := unix.Mknod("/dev/fuse", unix.S_IFCHR|0o600, int(unix.Mkdev(240, 200))); err != nil {
		t.Fatal(err)
	}
	if err := CheckSupport(); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("without a driver: %v", err)
	}
}
