package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/undo"
)

// MaxNodes is the largest number of nodes in a cluster.
const MaxNodes = 25

// A Config describes a cluster. The zero value of an optional field selects its default.
type Config struct {
	ID  string // short run id, [a-z0-9]{1,32}; part of the name of every created resource
	Dir string // absolute run directory; nodes live in Dir/nodes/n1/{data/,stdout.log,stderr.log}
	// Groups are started in order: a group's programs are executed after those of the groups before it, unless
	// [Group.After] specifies another order.
	Groups []Group
	Setup  []Step // commands that run in order once all nodes are ready, before Up waits for a leader
	// Nodes and Target are a shorthand for Groups. They describe a single group of replicas, with 1 to 25 nodes.
	Nodes  int
	Target Target // the program that the replicas run if Groups is empty
	Cache  bool   // adds a node called cache, which runs Target but is not a replica; only if Groups is empty

	Exe string // path of this binary, which nodes call /bin/brownout; default /proc/self/exe
	// Disk selects what backs /data: [DiskSlowFS] (the default), which supports disk faults; [DiskPlain]; or [DiskAny],
	// which means slowfs if the host supports it.
	Disk string
	// Passthrough sends slowfs reads and writes directly to the backing files if the kernel supports that. It is nearly
	// as fast as a plain disk, but fault rules for reads and writes then miss files that are already open.
	Passthrough bool
	Trap        []faultfs.Op // file operations to intercept with seccomp, on any disk; see [Node.SetTrap]
	// Block, if set, gives each node a block device with this file system, [BlockExt4] or [BlockBare]; see
	// [Node.SetBlock]. slowfs may run on top of it.
	Block string
	// Loop gives each node its own ext4 file system on a loop device, which [Node.ShutdownDisk] needs. Disk must then
	// be [DiskPlain].
	Loop bool
	// Keep selects the kinds of unsynced changes that slowfs tracks from each node's first start, so that a power loss
	// can also drop what the node wrote during startup. If Keep is nil, nothing is tracked until [Node.KeepForLoss] is
	// called.
	Keep *faultfs.Keep
	// WatchFiles makes slowfs observe the nodes' file operations, which [Node.HoldFileOp] and [Node.FileOps] need. With
	// Passthrough, slowfs would not see reads and writes.
	WatchFiles bool
	// LeanDisk makes the disks cheaper for runs that measure no latency. Fsyncs do not reach the host's disk, and
	// slowfs caches more. A power loss still drops the same data. LeanDisk is ignored with Block, with Loop, and with
	// Trap on a plain disk.
	LeanDisk bool
	// ResetClients resets the clients' connections to a node when its power returns, so that the clients need not wait
	// for their timeouts.
	ResetClients bool
	// Parallel is set if several clusters run at the same time. It gives all nodes of this cluster together the CPU
	// weight of one process, so that the clusters do not starve the process that runs them.
	Parallel bool
	// LayersOnDisk makes disk faults apply to a container's writable layer. It puts that layer, except for programs and
	// system directories, on slowfs. If only one replica writes to a shared volume, that volume also moves to the
	// replica's disk. WatchFiles implies LayersOnDisk.
	LayersOnDisk bool
	// NoFsyncFilter makes slowfs take fsyncs from FUSE instead of a seccomp filter. No signal then interrupts an fsync,
	// but the fsyncs of one file wait for each other. It turns Passthrough off.
	NoFsyncFilter bool

	Resources plan.ResourceMap // resource limits that apply from the nodes' start; a disk limit implies slowfs
	// Place enables CPU pinning. If the host has enough CPUs, each node gets dedicated CPUs, and this process runs on
	// the remaining CPUs until [Cluster.Down]. See [Cluster.Placement].
	Place bool
	// Unplaced is a reason for not pinning the nodes to CPUs. If it is not empty, Place is ignored, the nodes share all
	// CPUs, and the reason is recorded.
	Unplaced string

	// Journal records every change to the host before it is made. If it is nil, [Up] creates one in Dir.
	Journal    *undo.Journal
	Emit       func(run.Event) // optional event callback; called from several goroutines, never concurrently
	Seed       uint64          // random seed of network impairments
	MTU        int             // MTU of all links; default 1500
	Congestion string          // TCP congestion control; default cubic, or reno if the kernel lacks it
	// LimitsBackoff makes TCP retransmit at least once a second, so that connections resume soon after a partition. It
	// has no effect before Linux 6.15.
	LimitsBackoff bool
	// Ready is the timeout for [Up] as a whole: init commands, readiness, setup steps and the leader election. The
	// default is 30s, plus 2s for each node beyond the ninth.
	Ready time.Duration

	DNS          bool // nodes resolve each other's names with a DNS server instead of /etc/hosts
	NewAddresses bool // reserves spare IP addresses for each node, which [Node.ChangeAddress] needs

	// ProxyPorts maps a node's name to the TCP ports that get a proxy before the node starts, which faults on requests
	// need; see [Node.Proxy]. Port 0 is the node's client port, if it has one.
	ProxyPorts map[string][]int
	// ProxyAllPorts puts the proxy in front of every TCP port of every node; see [Cluster.Calls].
	ProxyAllPorts bool

	// DisksFrom is the Dir of an earlier [SaveDisks] call with the same groups. Each node starts with a durable copy of
	// the disk that was saved there. DisksFrom cannot be combined with Block or Loop.
	DisksFrom string

	stopBeforeSetup    bool // makes Up return just before the first setup step
	simulateNoFreeUIDs bool // makes tests behave as on a host that has no spare user IDs
}

// A Step is a command that [Up] runs once, on each selected node in turn.
type Step struct {
	Name  string
	On    string // selector of the nodes that run the command (see [Select]); default: the first replica
	Argv  func(*Node) []string
	Retry bool // repeat the command until it succeeds or [Config.Ready] has passed
}

// A Disk holds the fields of [Config] that decide, before the nodes start, which disk faults are possible. Each field
// has the same meaning as the field of Config with the same name.
type Disk struct {
	Disk        string
	Passthrough bool
	Trap        []faultfs.Op
	Block       string
	Loop        bool
	Keep        *faultfs.Keep
	WatchFiles  bool
}

// Watched returns a copy of d that is configured to observe file operations: it sets WatchFiles, selects slowfs and
// turns Passthrough off. It returns d unchanged if d uses a loop device, on which file operations cannot be observed.
func (d Disk) Watched() Disk {
	if !d.Loop {
		d.Disk = DiskSlowFS
		d.Passthrough = false
		d.WatchFiles = true
	}
	return d
}

// Values of [Config.Disk].
const (
	// DiskSlowFS is brownout's FUSE file system, which can inject disk faults.
	DiskSlowFS = "slowfs"
	// DiskPlain is an ordinary file system, without slowfs.
	DiskPlain = "plain"
	// DiskAny selects slowfs if the host supports it, and a plain disk otherwise.
	DiskAny = "any"
)

// Values of [Config.Block].
const (
	BlockExt4 = "ext4" // ext4 with a journal; every fsync flushes the device's cache once
	// BlockBare is ext4 without a journal. It stays writable after failed writes, which would make a file system with a
	// journal read-only.
	BlockBare = "ext4 without journal"
)

var runIDPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z0-9]{1,32}$`) })

// withDefaults returns c with its defaults filled in. The error lists all invalid fields.
func (c Config) withDefaults() (Config, error) {
	var errs []error
	if !runIDPattern().MatchString(c.ID) {
		errs = append(errs, fmt.Errorf("id: %q is not 1 to 32 of a-z and 0-9", c.ID))
	}
	if !filepath.IsAbs(c.Dir) {
		errs = append(errs, fmt.Errorf("dir: %q is not an absolute path", c.Dir))
	}
	if len(c.Groups) == 0 {
		c.Groups = groupsFromShorthand(c.Nodes, c.Target, c.Cache)
	} else if c.Nodes != 0 || c.Target != nil || c.Cache {
		errs = append(errs, errors.New("groups: cannot be combined with nodes, target or cache"))
	}
	errs = append(errs, validateGroups(c.Groups)...)
	c.Disk = cmp.Or(c.Disk, DiskSlowFS)
	if c.Disk != DiskSlowFS && c.Disk != DiskPlain && c.Disk != DiskAny {
		errs = append(errs, fmt.Errorf("disk: %q is not one of %s, %s, %s", c.Disk, DiskSlowFS, DiskPlain, DiskAny))
	}
	if c.Resources.LimitsDisk() {
		c.Disk = DiskSlowFS
	}
	if c.Block != "" && c.Block != BlockExt4 && c.Block != BlockBare {
		errs = append(errs, fmt.Errorf("block: %q is not one of %s, %s", c.Block, BlockExt4, BlockBare))
	}
	if c.Loop && (c.Disk != DiskPlain || c.Block != "") {
		errs = append(errs,
			fmt.Errorf("loop: disk is %s and block is %q; want %s and no block", c.Disk, c.Block, DiskPlain))
	}
	if c.DisksFrom != "" && (c.Loop || c.Block != "") {
		errs = append(errs, errors.New("disks from: cannot be combined with block or loop"))
	}
	if c.Ready < 0 {
		errs = append(errs, fmt.Errorf("ready: %v is negative", c.Ready))
	}
	c.Exe = cmp.Or(c.Exe, "/proc/self/exe")
	nodes := 0
	for _, g := range c.Groups {
		nodes += g.Count
	}
	// The default grows with the cluster, because a new etcd member may wait 1 s for each of its peers.
	c.Ready = cmp.Or(c.Ready, 30*time.Second+time.Duration(max(nodes-9, 0))*2*time.Second)
	if c.Emit == nil {
		c.Emit = func(run.Event) {}
	}
	if err := errors.Join(errs...); err != nil {
		return c, fmt.Errorf("cluster config: %w", err)
	}
	return c, nil
}
