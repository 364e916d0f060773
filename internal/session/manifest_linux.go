package session

import (
	"bufio"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
	systems "brownout/internal/target"
	"brownout/internal/testbed"
)

// newManifest returns the part of a run's manifest that is known before the run starts. The manifest describes the
// host, the binaries and the settings of the run.
func newManifest(p *plan.Plan, id, dir, exe string, argv []string) run.Manifest {
	m := run.Manifest{
		Schema: run.ManifestSchema, Run: id, Started: time.Now().Format(time.RFC3339Nano),
		Scenario: p.Scenario, Hash: p.SHA256, Seed: p.Seed, Argv: argv, Version: p.Version,
		Go: runtime.Version(), Modules: map[string]string{}, Binaries: map[string]string{},
		Host: describeHost(dir), Providers: map[string]run.Provider{}, Sysctls: readSysctls(),
		Mechanisms: map[string]string{},
	}
	m.WorkDir, _ = os.Getwd() // if it is unknown, a repetition resolves relative paths against its own directory
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, d := range info.Deps {
			m.Modules[d.Path] = d.Version
		}
	}
	if sum, err := fileHash(exe); err == nil {
		m.Binaries["brownout"] = sum
	}
	return m
}

// describeNetwork describes the fault-free links of a cluster: the requested settings, and the kernel's actual
// settings.
func describeNetwork(c *cluster.Cluster, n plan.Network) run.Network {
	out := c.Network()
	out.Profile = n.Profile
	out.Delay = int64(n.Delay)
	out.Jitter = int64(n.Jitter)
	out.Rate = n.Rate
	out.Queue = n.Queue
	return out
}

// recordClusterInfo adds the running cluster's network settings and CPU placement to the manifest.
func (s *session) recordClusterInfo() {
	p := s.cluster.Placement()
	s.manifest.Network = describeNetwork(s.cluster, s.Plan.Network)
	s.manifest.Placement = &p
	if p.Why == "" {
		var nodes []string
		for _, n := range s.cluster.Boxes() {
			nodes = append(nodes, n.Name()+" on "+p.Nodes[n.Name()])
		}
		s.emitNoteOfKind(run.DetailNote, "CPUs       testbed on %s; %s", p.Testbed, strings.Join(nodes, "; "))
	}
}

// describeHost returns the host's kernel, CPUs, memory and cgroup setup, and the type of the file system that holds
// dir.
func describeHost(dir string) run.Host {
	h := run.Host{OS: runtime.GOOS, Arch: runtime.GOARCH, CPUs: runtime.NumCPU(), FileLimit: proc.FileLimit()}
	var u unix.Utsname
	if unix.Uname(&u) == nil {
		h.Kernel = unix.ByteSliceToString(u.Release[:]) + " " + unix.ByteSliceToString(u.Version[:])
	}
	h.CPUModel = readProcField("/proc/cpuinfo", "model name")
	if mem, err := proc.ReadMemInfo(); err == nil {
		h.MemoryBytes = int64(mem.Total)
	}
	h.Clocksource = readTrimmedFile("/sys/devices/system/clocksource/clocksource0/current_clocksource")
	if cg, err := cgroup.Discover(); err == nil {
		h.CgroupMode = string(cg.Mode())
		h.Controllers = cg.Controllers()
	}
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) == nil {
		h.Filesystem = filesystemName(int64(st.Type))
	}
	return h
}

// filesystemName returns the name of a file system from its statfs(2) magic number, or the number in hex if it is
// unknown.
func filesystemName(magic int64) string {
	switch magic {
	case unix.EXT4_SUPER_MAGIC:
		return "ext4"
	case unix.XFS_SUPER_MAGIC:
		return "xfs"
	case unix.BTRFS_SUPER_MAGIC:
		return "btrfs"
	case unix.TMPFS_MAGIC:
		return "tmpfs"
	case unix.OVERLAYFS_SUPER_MAGIC:
		return "overlay"
	case unix.FUSE_SUPER_MAGIC:
		return "fuse"
	case unix.NFS_SUPER_MAGIC:
		return "nfs"
	case unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC:
		return "smb"
	case unix.CEPH_SUPER_MAGIC:
		return "ceph"
	case unix.V9FS_MAGIC:
		return "9p"
	case 0x0bd00bd0:
		return "lustre"
	case 0x47504653:
		return "gpfs"
	case 0x19830326:
		return "beegfs"
	}
	return "0x" + strconv.FormatInt(magic, 16)
}

// readSysctls returns the kernel settings that affect a run's measurements. It never changes them.
func readSysctls() map[string]string {
	out := map[string]string{}
	for _, name := range []string{
		"kernel/sched_rt_runtime_us", "kernel/sched_rt_period_us", "vm/dirty_ratio", "vm/dirty_background_ratio",
		"vm/swappiness", "net/core/rmem_max", "net/core/wmem_max", "net/ipv4/tcp_congestion_control",
		"net/ipv4/tcp_rmem", "net/ipv4/tcp_wmem",
	} {
		if v := readTrimmedFile("/proc/sys/" + name); v != "" {
			out[strings.ReplaceAll(name, "/", ".")] = v
		}
	}
	return out
}

func readTrimmedFile(path string) string {
	b, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b))
}

// readProcField returns the value of the first "name : value" line of a file such as /proc/cpuinfo, or "" if there is
// no such line.
func readProcField(path, name string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	for sc := bufio.NewScanner(f); sc.Scan(); {
		if k, v, ok := strings.Cut(sc.Text(), ":"); ok && strings.TrimSpace(k) == name {
			return strings.TrimSpace(v)
		}
	}
	return ""
}

// describeTarget describes the store under test for the manifest, with its effective settings.
func describeTarget(t plan.Target, l plan.Load, running cluster.Target) (run.Target, error) {
	out := run.Target{Kind: t.Kind, Nodes: t.Nodes, Config: t.Config, Downstream: t.Downstream}
	out.Guarantees = systems.GuaranteesForLoad(t, l)
	out.FailoverTime = int64(systems.FailoverTime(t))
	if i, ok := running.(cluster.Installed); ok {
		var path string
		path, out.Version = i.Program()
		out.Program = filepath.Base(path)
	}
	out.Stores = systems.StoreSettings(t, out.Version)
	s, ok := running.(cluster.Configured)
	if !ok {
		return out, nil
	}
	var err error
	out.Config, out.Downstream, err = s.Settings()
	return out, err
}

// assignRunNumber numbers the run among the runs of its scenario in the same parent directory, and writes its manifest.
// It locks the parent directory, so that concurrent runs do not get the same number.
func (s *session) assignRunNumber() error {
	parent, err := os.Open(filepath.Dir(s.Dir))
	if err != nil {
		return err
	}
	defer parent.Close()                           // closing releases the lock
	_ = unix.Flock(int(parent.Fd()), unix.LOCK_EX) // best effort: without locks, concurrent runs could share a number
	s.manifest.Number = run.NextSequenceNumber(s.Dir, s.Plan.Scenario)
	return testbed.WriteJSON(s.path(run.ManifestFile), s.manifest)
}
