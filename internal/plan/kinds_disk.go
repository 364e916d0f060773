package plan

import (
	"slices"
	"strings"
)

// These are fragments of documentation that several disk faults share.
const (
	slowfsNote  = "slowfs, a FUSE file system over the node's data, mounted in the node's mount namespace"
	seccompNote = "; or `provider: seccomp`, which intercepts the target's system calls, for targets that run without slowfs"
	dmDelayNote = "; or `provider: dm-delay`, the device mapper below a dedicated file system: for fsync or read, " +
		"in whole milliseconds. Its delays overshoot by up to one kernel tick, or by up to an eighth above 63 ticks"
	dmFlakeyNote      = "; or `provider: dm-flakey`, the device mapper: all writes to the node's device fail with EIO, which fsync returns"
	blockThrottleNote = "; or `provider: io.max` (cgroup v2) or `blkio.throttle` (v1), for op: read or op: write, on a " +
		"dedicated ext4 on a loop device. These limit the I/O that the node's processes submit to the device, " +
		"in steps of 100 ms. On v1 that covers direct I/O and writeback by fsync, but not background writeback"
	perCallNote    = ". With slowfs and seccomp, each read or write call of a program counts as one operation, however many requests the kernel splits it into. For mmap and io_uring, and with all other providers, each request counts"
	nodeSilentNote = ". The node sends nothing from before the kill until it is restarted: no FIN, no RST, " +
		"no reply to a new connection. Afterwards it resets its old connections, as a rebooted machine does"
	nodeSilentProbeNote = "; connection attempts from the clients' namespace, which must get no reply while the node is down" +
		"; and the time until the node has a new process"
	restartDoc = "downtime, from the exit of the node's last process to the restart; " +
		"default: until the fault ends"
	restartOrNeverDoc = restartDoc + ". never leaves the node down, and the run judges the others"
	diskProbeNote     = "on a small file in the node's data directory, from a separate process"
)

var diskOpClasses = slices.Concat(FileOps, []string{"all"})

// DiskDamage is the kind of fault that damages a node's files at rest.
const DiskDamage = "disk.damage"

// These parameters restrict a disk fault to some files or to a fraction of the calls.
var (
	fileParam = Param{Name: "file", Type: Text, Doc: "glob for the name of the affected files or, with a slash, " +
		"their path in the data directory; default: all. A second probe checks that other files are unaffected"}
	percentParam = Param{
		Name: "percent", Type: Percent, Min: "1%", Max: "100%",
		Doc: "probability that an operation is affected; default: 100%",
	}
)

// FineSelectorParam returns the name of a parameter, such as "file", that restricts a disk fault to fewer calls than a
// whole class such as "write" or "fsync". It returns "" if the fault has no such parameter.
func FineSelectorParam(kind string, p Params) string {
	switch {
	case !strings.HasPrefix(kind, "disk.") || kind == DiskDamage:
		return ""
	case p.Has("file"):
		return "file"
	case (kind == "disk.delay" || kind == "disk.hang") && p.Has("percent") && p.Float("percent") < 100:
		return "percent"
	case !slices.Contains([]string{"", "fsync", "write", "read", "open", "rename", "all"}, p.String("op")):
		return "op"
	}
	return ""
}

// diskKinds are the storage faults.
var diskKinds = []Kind{
	{
		Name: "disk.delay", Doc: "add latency to a node's file operations",
		Providers:    []string{"fuse", "seccomp", "dm-delay"},
		Mechanism:    slowfsNote + seccompNote + dmDelayNote + perCallNote,
		Probe:        "the same operation " + diskProbeNote,
		Met:          "the target performs such an operation during the fault",
		SelectorForm: OnNodes, OneOf: []string{"add", "trace"}, Params: []Param{
			{
				Name: "op", Type: Word, Default: "fsync", Words: diskOpClasses,
				Doc: "operation class; fsync includes fdatasync",
			},
			{
				Name: "add", Type: Duration, Min: "100us", Max: "60s", Worse: HigherIsWorse,
				Doc: "latency added to each operation",
			},
			{
				Name: "jitter", OnlyWith: []string{"add"}, Type: Duration, Max: "60s", Worse: HigherIsWorse,
				Doc: "variation of the delay around add; see dist",
			},
			{
				Name: "dist", OnlyWith: []string{"jitter"}, Type: Word, Default: "uniform",
				Words: []string{"uniform", "normal", "pareto"},
				Doc:   "distribution of the jitter. uniform: add ± jitter; normal: jitter is the standard deviation; pareto: a heavy tail that only adds, 0.6 times jitter at the median and twice on average",
			},
			{Name: "trace", Type: Durations, Min: "100us", Max: "60s", Doc: "recorded delays instead of add, one per " +
				"operation, replayed in a loop; @FILE reads them from a file"},
			fileParam, percentParam,
		},
	},
	{
		Name: "disk.hang", Doc: "make a node's file operations hang",
		Providers: []string{"fuse", "seccomp"},
		Mechanism: slowfsNote + seccompNote + perCallNote,
		Probe: "an operation " + diskProbeNote +
			", which must block, while an operation of another class, or one on the underlying disk, must return",
		Met:          "the target performs such an operation during the fault",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "op", Type: Word, Default: "fsync", Words: diskOpClasses,
				Doc: "operation class; fsync includes fdatasync",
			},
			{
				Name: "each", Type: Duration, Min: "10ms", Max: "60s",
				Doc: "duration of each hang; default: until the fault ends",
			},
			fileParam, percentParam,
		},
	},
	{
		Name: "disk.rate", Doc: "limit a node's disk throughput",
		Providers: []string{"fuse", "io.max", "blkio.throttle"},
		Mechanism: slowfsNote + ": operations queue and are released at the limit" + blockThrottleNote,
		Probe: "bursts of operations " + diskProbeNote +
			"; with io.max and blkio.throttle the probe runs in the node's cgroup and bypasses the page cache",
		Met:          "the target itself reaches the limit (with slowfs)",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "limit", Type: ByteRate, Required: true, Min: "4KiB/s", Max: "1GiB/s", Worse: LowerIsWorse,
				Doc: "bytes per second",
			},
			{
				Name: "op", Type: Word, Default: "all", Words: []string{"read", "write", "all"},
				Doc: "operations that count; all: reads and writes share one limit",
			},
			fileParam,
		},
	},
	{
		Name: "disk.iops", Doc: "limit a node's IOPS",
		Providers: []string{"fuse", "io.max", "blkio.throttle"},
		Mechanism: slowfsNote + ": operations queue and are released at the limit" + blockThrottleNote + perCallNote,
		Probe: "bursts of operations " + diskProbeNote +
			"; with io.max and blkio.throttle the probe runs in the node's cgroup and bypasses the page cache",
		Met:          "the target itself reaches the limit (with slowfs)",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "limit", Type: Count, Required: true, Min: "1", Max: "10k", Worse: LowerIsWorse,
				Doc: "operations per second",
			},
			{
				Name: "op", Type: Word, Default: "all", Words: []string{"fsync", "write", "read", "all"},
				Doc: "operation class that counts; all: all classes share one limit",
			},
			fileParam,
		},
	},
	{
		Name: "disk.error", Doc: "make a node's file operations fail",
		Providers: []string{"fuse", "seccomp", "dm-flakey"},
		Mechanism: slowfsNote + seccompNote + "; the failed operation has no effect" + dmFlakeyNote + perCallNote +
			". A program that reads a file through mmap, as the library for kvserver's log does, gets SIGBUS instead of an error when a read fails (op: read or all), and crashes",
		Probe:        "the share of operations that fail with this error, " + diskProbeNote,
		Met:          "an operation of the target fails",
		SelectorForm: OnNodes, OneOf: []string{"percent", "after"}, Params: []Param{
			{
				Name: "op", Type: Word, Default: "fsync", Words: diskOpClasses,
				Doc: "operation class; fsync includes fdatasync",
			},
			{
				Name: "errno", Type: Word, Default: "EIO", Words: []string{"EIO", "ENOSPC", "EROFS"},
				Doc: "error that the operations return",
			},
			{
				Name: "percent", Type: Percent, Min: "1%", Max: "100%", Worse: HigherIsWorse,
				Doc: "probability that an operation fails",
			},
			{
				Name: "after", Type: Count, Min: "0", Max: "1M",
				Doc: "number of operations that succeed before all later ones fail; the probe's operations count, too",
			},
			fileParam,
		},
	},
	{
		Name: "disk.full", Doc: "fill a node's disk: operations that grow a file fail with ENOSPC",
		Providers: []string{"fuse"},
		Mechanism: slowfsNote,
		Probe: "appends to a small file in the node's data directory; " +
			"above 32KiB, the free space that statfs reports",
		Met: "the target allocates new space. kvserver preallocates each log segment " +
			"(`target.config.segment_bytes`), so it needs new space only when a segment is full",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "free", Type: ByteSize, Default: "0B", Max: "1TiB",
				Doc: "remaining free space; the probe's bytes count, too",
			},
			fileParam,
		},
	},
	{
		Name: "disk.torn", Doc: "tear a write by a power failure: only a prefix of each file's last write survives, " +
			"unless it was fsynced; earlier writes survive whole",
		Providers: []string{"fuse"},
		Mechanism: slowfsNote + ", which journals unsynced writes as for power.loss; the node is killed and its disk is " +
			"mounted again. All file names survive. A write that a later truncation cut into is not torn" +
			nodeSilentNote,
		Probe:        "a canary file in the node's data directory, read back afterwards" + nodeSilentProbeNote,
		Met:          "the target has written data that it has not fsynced",
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{
				Name: "prefix", Type: Percent, Default: "50%", Min: "0%", Max: "99%",
				Doc: "share of the last write that survives, in whole sectors of 512 bytes",
			},
			lostTailParam,
			{Name: "restart", Type: Duration, Min: "1ms", Max: "10m", Doc: restartDoc},
		},
	},
	{
		Name: "disk.corrupt", Doc: "flip bits in the data that a node reads; the data on the disk stays intact",
		Providers:    []string{"fuse"},
		Mechanism:    slowfsNote + "; the page cache of the node's files is dropped, so that the node reads them again",
		Probe:        "repeated uncached reads of a canary file in the node's data directory",
		Met:          "the target reads from its disk. kvserver does so when it starts: add a process.restart",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "percent", Type: Percent, Required: true, Min: "1%", Max: "100%",
				Worse: HigherIsWorse, Doc: "probability that a disk read is corrupted",
			},
			{
				Name: "bits", Type: Count, Default: "1", Min: "1", Max: "1k",
				Doc: "bits flipped in each corrupted read, at random offsets",
			},
			fileParam,
		},
	},
	{
		Name: DiskDamage, Doc: "damage a node's files at rest: kill it, change the files, and start it again",
		Providers: []string{"files"},
		Mechanism: "SIGKILL, then writes to regular files in the node's data directory. The seed selects the files " +
			"and places among the 4 KiB blocks that hold data; preallocated zeros are skipped. The damage stays. " +
			"A node may refuse to start on it: the run continues without that node while a majority is left, and " +
			"is inconclusive otherwise",
		Probe:        "the difference between the files as read before and after the damage, and the processes' pidfds",
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{
				Name: "how", Type: Word, Default: "flip", Words: []string{"flip", "truncate", "stale"},
				Doc: "flip: flip bits; truncate: cut off the end; stale: put back an older version of one block",
			},
			{Name: "file", Type: Text, Default: "*", Doc: "glob for the files' names or, with a slash, their paths"},
			{Name: "files", Type: Count, Default: "1", Min: "1", Max: "10k", Doc: "matching files to damage, at most"},
			{Name: "bits", Type: Count, Min: "1", Max: "100k", Doc: "bits to flip in each file; default: 1"},
			{Name: "size", Type: ByteSize, Min: "1B", Max: "1TiB", Doc: "bytes of data to cut off; default: random"},
			{Name: "age", Type: Duration, Min: "10ms", Max: "10m", Doc: "age of a stale block; it is copied when " +
				"the fault begins, and the node is killed this much later; default: 1s"},
			{Name: "restart", Type: Duration, Min: "1ms", Max: "10m", Doc: "downtime after the damage; " +
				"default: until the fault ends, or 1s without `for`"},
		},
	},
	{
		Name: "power.loss", Doc: "cut a node's power: the node is killed, and its disk loses what is not durable yet",
		Providers: []string{"fuse", "ext4"},
		Mechanism: slowfsNote + ", which journals unsynced changes from the node's first start on (fuse); or a forced " +
			"shutdown of the node's own ext4 on a loop device (ext4). The disk is then mounted again" +
			nodeSilentNote + ".\n" +
			"- **Data** (fuse): a file's bytes and size return to what they were at its last fsync, fdatasync, " +
			"msync(MS_SYNC), write with O_SYNC, O_DSYNC or RWF_DSYNC, or at the node's last syncfs or sync. " +
			"Each of these covers the whole file, even where Linux syncs only a range. close, O_DIRECT, " +
			"sync_file_range and an fsync of the directory save no data. Linux's writeback is modelled, too: " +
			"changes of the last 30 s are lost, and those older than 35 s are kept. " +
			"Modes, owners and times are never lost.\n" +
			"- **Start scripts** (fuse): until the cluster is ready for the first time, bytes written through a " +
			"shell's redirection (`echo x >> conf`) are durable at once, like configuration that was installed " +
			"long ago. A missing sync there is not found. Later redirections, all names, and whatever other " +
			"programs write (an init command, cp, sed -i) can be lost: end such a setup with `sync`.\n" +
			"- **Names** (fuse, `names: ordered`): create, link, rename and remove follow the journals of ext4 and " +
			"xfs. All changes since the last commit are lost, in every directory. An fsync or fdatasync of a changed " +
			"file or directory commits, and so do syncfs and sync; an fdatasync that covers only overwrites does " +
			"not. Changes older than 30 s are kept. ext4 often keeps more (it commits every 5 s and at any " +
			"fsync of a directory); btrfs can lose a change that only the fsync of another file has committed.\n" +
			"- **Names** (fuse, `names: synced`): a change survives only after an fsync of a directory that it " +
			"changed, a syncfs or a sync, however old it is. Changes in a new directory also need its parent " +
			"synced. A rename survives whole or not at all, with the earlier changes that it builds on. " +
			"This is all that POSIX guarantees: a loss that needs it is a gap against POSIX, not a loss on common " +
			"file systems. The verdict says which it is, from the measured values `strict_only_n` (names that only " +
			"this model lost) and `default_lost_n` (files and names that `ordered` loses, too)",
		Probe: "canary files in the node's data directory, whose fsyncs save nothing of the node's: " +
			"fsynced bytes must survive, " +
			"and others must not (with ext4 they may, after background writeback)" +
			nodeSilentProbeNote,
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{Name: "restart", Type: Duration, Min: "1ms", Max: "10m", Doc: restartOrNeverDoc, AllowsNever: true},
			{Name: "names", Type: Word, Default: "ordered", Words: []string{"ordered", "synced"}, Doc: "which new, " +
				"renamed and removed file names survive. ordered: those that ext4 and xfs keep. " +
				"synced: only those that POSIX guarantees (provider: fuse only)"},
			lostTailParam,
		},
	},
	{
		Name: "disk.contend", Doc: "run a noisy neighbour that writes and fsyncs on the node's disk device",
		Providers: []string{"tenant"},
		Mechanism: "a load process in a separate cgroup, " +
			"with its own files on the file system that holds the node's data",
		Probe: "the bytes that the kernel counts for the neighbour, " +
			"and fsync latency on that device before and during the fault",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "rate", Type: Count, Required: true, Min: "1", Max: "100k", Worse: HigherIsWorse,
				Doc: "fsynced writes per second, up to the device's capacity",
			},
			{Name: "size", Type: ByteSize, Default: "64KiB", Min: "4KiB", Max: "16MiB", Doc: "size of each write"},
			{Name: "workers", Type: Count, Default: "4", Min: "1", Max: "64", Doc: "number of concurrent writes"},
		},
	},
}

// lostTailParam is the parameter that selects what a power loss does with unsynced data at the end of a file. It has no
// default value, because a default would become part of the hash of every plan that omits the parameter.
var lostTailParam = Param{
	Name: "tail", Type: Word, Words: []string{"cut", "zeros"},
	Doc: "what becomes of lost appends. cut (the default): the file is shorter. zeros: the file keeps its new size " +
		"and ends in zeros, as if the size had reached the disk before the data. Fsynced bytes never change",
}
