package plan

import (
	"slices"
	"strings"
)

// These are fragments of documentation that several disk faults share.
const (
	slowfsNote     = "The node's data directory is on slowfs, brownout's fault-injecting file system. "
	nodeSilentNote = "Like a machine without power, the node sends no packets until it restarts. It does not close " +
		"its connections (no FIN or RST), and does not answer new ones. After the restart, it resets its old " +
		"connections, as a rebooted machine does"
	nodeSilentProbeNote = "While the node is down, brownout's attempts to connect to it must get no reply. " +
		"brownout also measures the time until the node has a new process"
	ruleReadBackNote   = "brownout reads the rule back from slowfs or the seccomp filter, which also "
	diskLimitProbeNote = "brownout reads the limit back from slowfs, which also counts the node's own I/O. Under a " +
		"cgroup's limit, a probe measures the rate in its own cgroup, which has a copy of the node's limits"
	restartDoc = "how long the node stays down, counted from the exit of its last process. By default, it " +
		"restarts at the end of the fault's duration (`for`)"
	restartOrNeverDoc = restartDoc + ". With `never`, it stays down for the rest of the run, and brownout checks " +
		"only the remaining nodes"
)

var diskOpClasses = slices.Concat(FileOps, []string{"all"})

// DiskDamage is the kind of fault that damages a node's files at rest.
const DiskDamage = "disk.damage"

// These parameters restrict a disk fault to some files or to a fraction of the calls.
var (
	fileParam = Param{
		Name: "file", Type: Text,
		Doc: "limits the fault to the files that match this pattern, such as `*.wal`. A directory, such as " +
			"`drive1/`, selects everything below it, and `**` matches any number of directories. A pattern with a " +
			"slash before its end starts at the data directory. brownout also verifies that other files are unaffected",
	}
	percentParam = Param{
		Name: "percent", Type: Percent, Min: "1%", Max: "100%",
		Phrase: "%s of operations",
		Doc:    "the percentage of operations that the fault affects, chosen at random (default 100%)",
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

var diskAdvice = Advice{NoAffectedCall: "see the verdict for how to trigger it"}

// diskKinds are the storage faults.
var diskKinds = []Kind{
	{
		Name: "disk.delay", Doc: "add latency to a node's file operations",
		Subsystem: SubsystemDisk,
		Effects:   always(LoadsHostDisk),
		Check:     checkDiskDelay,
		Advice:    diskAdvice,
		Culprit:   "disk",
		Providers: []Provider{
			providerFUSE,
			providerSeccomp,
			{Name: "dm-delay", Needs: "the device mapper", Disk: OnSlowFS},
		},
		Mechanism: slowfsNote + "It holds each matching operation for the length of the delay. Concurrent fsyncs, " +
			"reads and direct writes wait at the same time, and a file can be written during its fsync. The " +
			"provider `seccomp` holds the system call instead, on any disk. It is the default for etcd and " +
			"kvserver if the fault delays fsyncs and nothing else in the run needs slowfs",
		Probe: ruleReadBackNote + "times how long it held the node's own operations. brownout samples whether " +
			"they also queue for a file's lock. With `dm-delay`, a probe times the operation on a small file instead",
		Met:          "the target performs the operation that `op` selects while the fault is active",
		SelectorForm: OnNodes, OneOf: []string{"add", "trace"}, Params: []Param{
			{
				Name: "op", Type: Word, Default: "fsync", Words: diskOpClasses,
				Doc: "the file operation that the fault affects. `fsync` includes fdatasync",
			},
			{
				Name: "add", Type: Duration, Min: "100us", Max: "60s", Worse: HigherIsWorse,
				Doc: "the latency that is added to each operation",
			},
			{
				Name: "jitter", OnlyWith: []string{"add"}, Type: Duration, Max: "60s", Worse: HigherIsWorse,
				Doc: "the amount by which the delay varies at random around `add`. `dist` selects the " +
					"distribution. It can be at most `add`, except with `dist: pareto`",
			},
			{
				Name: "dist", OnlyWith: []string{"jitter"}, Type: Word, Default: "uniform",
				Words: []string{"uniform", "normal", "pareto"},
				Doc: "the distribution of the delays. With `uniform`, they lie evenly within `add` ± `jitter`. " +
					"With `normal`, `jitter` is their standard deviation. With `pareto`, no delay is below `add` " +
					"and a few are far above it: the extra time has a median of 0.6 times `jitter` and a mean of " +
					"twice `jitter`. No delay is longer than 60s",
			},
			{
				Name: "trace", Type: Durations, Min: "100us", Max: "60s",
				Doc: "a list of recorded delays to use instead of `add`. Each operation gets the next delay, " +
					"and the list repeats when it ends. Write `@FILE` to read a file. A table with times is " +
					"replayed by those times",
			},
			fileParam, percentParam,
		},
	},
	{
		Name: "disk.hang", Doc: "make a node's file operations hang",
		Subsystem:    SubsystemDisk,
		Effects:      always(LoadsHostDisk),
		Check:        checkDiskHang,
		Advice:       diskAdvice,
		Culprit:      "disk",
		Providers:    []Provider{providerFUSE, providerSeccomp},
		Mechanism:    slowfsNote + "It blocks each matching operation until the hang ends",
		Probe:        ruleReadBackNote + "counts the node's blocked operations. None of them may return",
		Met:          "the target performs the operation that `op` selects while the fault is active",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "op", Type: Word, Default: "fsync", Words: diskOpClasses,
				Doc: "the file operation that the fault affects. `fsync` includes fdatasync",
			},
			{
				Name: "each", Type: Duration, Min: "10ms", Max: "60s",
				Doc: "how long each operation hangs. By default, it hangs until the fault ends",
			},
			fileParam, percentParam,
		},
	},
	{
		Name: "disk.rate", Doc: "limit a node's disk throughput",
		Subsystem:    SubsystemDisk,
		Effects:      always(LoadsHostDisk),
		Advice:       diskAdvice,
		Culprit:      "disk",
		Providers:    []Provider{providerFUSE, providerIOMax, providerBlkio},
		Mechanism:    slowfsNote + "It queues the operations, and lets them through no faster than the limit",
		Probe:        diskLimitProbeNote,
		Met:          "the target performs some of the limited operations",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "limit", Type: ByteRate, Required: true, Min: "4KiB/s", Max: "1GiB/s", Worse: LowerIsWorse,
				Doc: "the number of bytes per second to which the disk is limited",
			},
			{
				Name: "op", Type: Word, Default: "all", Words: []string{"read", "write", "all"},
				Doc: "the operations that the limit applies to. With `all`, reads and writes share one limit",
			},
			fileParam,
		},
	},
	{
		Name: "disk.iops", Doc: "limit a node's disk operations per second (IOPS)",
		Subsystem:    SubsystemDisk,
		Effects:      always(LoadsHostDisk),
		Advice:       diskAdvice,
		Culprit:      "disk",
		Providers:    []Provider{providerFUSE, providerIOMax, providerBlkio},
		Mechanism:    slowfsNote + "It queues the operations, and lets them through no faster than the limit",
		Probe:        diskLimitProbeNote,
		Met:          "the target performs some of the limited operations",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "limit", Type: Count, Unit: "ops/s", Required: true, Min: "1", Max: "10k", Worse: LowerIsWorse,
				Doc: "the number of operations per second to which the disk is limited",
			},
			{
				Name: "op", Type: Word, Default: "all", Words: []string{"fsync", "write", "read", "all"},
				Doc: "the operations that the limit applies to. With `all`, all kinds of operations share one " +
					"limit. That includes buffered writes, which a real disk never sees, so 50 IOPS give one client of " +
					"etcd about 12 writes a second. `op: fsync` limits only what waits for the disk",
			},
			fileParam,
		},
	},
	{
		Name: "disk.error", Doc: "make a node's file operations fail",
		Subsystem: SubsystemDisk,
		Effects:   always(FailsFileOps | LoadsHostDisk),
		Advice:    diskAdvice,
		Providers: []Provider{
			providerFUSE,
			providerSeccomp,
			{Name: "dm-flakey", Needs: "the device mapper", Disk: OnSlowFS},
		},
		Mechanism: slowfsNote + "It returns an error instead of performing the operation. A program that reads " +
			"a file through mmap cannot receive such an error: when a read fails, it gets SIGBUS and crashes. " +
			"kvserver reads its log in this way",
		Probe: ruleReadBackNote + "counts the node's operations that failed with the requested error. With " +
			"`dm-flakey`, a probe performs the operation on a small file too",
		Met:          "at least one of the target's own operations fails",
		SelectorForm: OnNodes, OneOf: []string{"percent", "after"}, Params: []Param{
			{
				Name: "op", Type: Word, Default: "fsync", Words: diskOpClasses,
				Doc: "the file operation that the fault affects. `fsync` includes fdatasync",
			},
			{
				Name: "errno", Type: Word, Default: "EIO", Words: []string{"EIO", "ENOSPC", "EROFS"},
				Doc: "the error that the failing operations return",
			},
			{
				Name: "percent", Type: Percent, Min: "1%", Max: "100%", Worse: HigherIsWorse,
				Phrase: "%s of operations",
				Doc:    "the percentage of operations that fail, chosen at random",
			},
			{
				Name: "after", Type: Count, Unit: "ops", Min: "0", Max: "1M",
				Doc: "lets this many operations succeed, and fails all later ones. The operations with which " +
					"brownout verifies the fault do not count. Use it instead of `percent`",
			},
			fileParam,
		},
	},
	{
		Name: "disk.full", Doc: "fill a node's disk, so that growing a file fails with ENOSPC",
		Subsystem: SubsystemDisk,
		Effects:   always(FailsFileOps | LoadsHostDisk),
		Advice:    diskAdvice,
		Providers: []Provider{providerFUSE},
		Mechanism: slowfsNote + "Once the space in `free` is used up, it fails every operation that would grow " +
			"a file",
		Probe: "slowfs counts the node's operations that failed with ENOSPC. If `free` is above 32KiB and you do " +
			"not set `file`, brownout reads the free space with statfs instead",
		Met: "the target allocates new space. kvserver preallocates each log segment " +
			"(`target.config.segment_bytes`), so it needs new space only when a segment is full",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "free", Type: ByteSize, Default: "0B", Max: "1TiB",
				Doc: "the free space that is left when the fault begins. The bytes that brownout writes to " +
					"verify the fault do not count",
			},
			fileParam,
		},
	},
	{
		Name: "disk.torn", Doc: "cut a node's power so that only part of a write reaches the disk",
		Subsystem: SubsystemDisk,
		Effects:   always(EndsProcess | LosesUnsyncedData | DropsConnections | LoadsHostDisk),
		Advice:    diskAdvice,
		Providers: []Provider{providerFUSE},
		Mechanism: slowfsNote + "It records the writes that have not been fsynced. brownout blocks the node's " +
			"fsyncs for up to 500 ms, until there is such a write. It then kills the node, keeps only the " +
			"beginning of the last such write to each file, and mounts the disk again. Earlier writes and all file " +
			"names survive. A write is not torn if a later truncation of the file has cut off some of its bytes.\n" +
			"\n" + nodeSilentNote,
		Probe: "brownout writes a test file in the node's data directory, and reads it back afterwards to see " +
			"that the write was torn. " + nodeSilentProbeNote,
		Met:          "the target has written data that it has not fsynced",
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{
				Name: "prefix", Type: Percent, Default: "50%", Min: "0%", Max: "99%",
				Phrase: "keep %s of the last write",
				Doc: "the percentage of each file's last write that survives. The point at which the write is " +
					"cut is rounded down to the start of a 512-byte sector, but above 0% the write's first sector " +
					"survives. A write within one sector is lost whole, because disks write a sector atomically. " +
					"The measurement `partial_n` counts the files that kept a part of a write",
			},
			lostTailParam,
			{Name: "restart", Type: Duration, Min: "1ms", Max: "10m", Doc: restartDoc},
		},
	},
	{
		Name: "disk.corrupt", Doc: "flip bits in the data that a node reads from its disk",
		Subsystem: SubsystemDisk,
		Effects:   always(DamagesData | LoadsHostDisk),
		Advice:    diskAdvice,
		Providers: []Provider{providerFUSE},
		Mechanism: slowfsNote + "It flips bits in the data that a read returns, and leaves the stored data " +
			"intact. brownout drops the node's files from the page cache, so that the node has to read them " +
			"again",
		Probe: "brownout reads the rule back from slowfs, which also counts the node's corrupted reads",
		Met: "the target reads from its disk. kvserver does so when it starts, so combine the fault with " +
			"`process.restart`",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "percent", Type: Percent, Required: true, Min: "1%", Max: "100%",
				Phrase: "%s of reads",
				Worse:  HigherIsWorse, Doc: "the percentage of disk reads that are corrupted, chosen at random",
			},
			{
				Name: "bits", Type: Count, Unit: NoUnit, Default: "1", Min: "1", Max: "1k",
				Doc: "the number of bits that are flipped in each corrupted read, at random positions",
			},
			fileParam,
		},
	},
	{
		Name: DiskDamage, Doc: "kill a node, damage its files on disk, and start it again",
		Subsystem:         SubsystemDisk,
		Effects:           always(EndsProcess | DamagesData | LoadsHostDisk),
		Advice:            diskAdvice,
		Check:             checkDiskDamage,
		RestartsByDefault: true,
		Providers:         []Provider{{Name: "files"}},
		Mechanism: "brownout kills the node with SIGKILL, and then changes files in its data directory. The " +
			"scenario's seed decides which files and which 4 KiB blocks are damaged. Blocks that hold only " +
			"zeros, such as preallocated space, are skipped. The files that match `file` may hold at most 512 " +
			"MiB of other data. brownout does not repair the damage afterwards.\n" +
			"\n" +
			"A node may refuse to start with damaged files. The run then continues without that node if a " +
			"majority of the nodes is left, and is inconclusive otherwise",
		Probe: "brownout checks that the node's processes have exited, and compares the contents of the files " +
			"before and after the damage",
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{
				Name: "how", Type: Word, Default: "flip", Words: []string{"flip", "truncate", "stale"},
				Doc: "the kind of damage. `flip` flips bits, `truncate` cuts off the end of the file, and " +
					"`stale` replaces one block with an older version of that block",
			},
			{
				Name: "file", Type: Text, Default: "*",
				Doc: "a pattern for the files that may be damaged, such as `*.wal`. A directory, such as `drive1/`, " +
					"selects everything below it",
			},
			{
				Name: "files", Type: Count, Unit: NoUnit, Default: "1", Min: "1", Max: "10k",
				Doc: "the largest number of files to damage, among those that match `file`",
			},
			{
				Name: "bits", Type: Count, Unit: NoUnit, Min: "1", Max: "100k",
				Doc: "the number of bits that `how: flip` flips in each file (default 1)",
			},
			{
				Name: "size", Type: ByteSize, Min: "1B", Max: "1TiB",
				Doc: "the amount of data that `how: truncate` cuts off, not counting any zeros at the end of the " +
					"file. By default, the amount is random",
			},
			{
				Name: "age", Type: Duration, Min: "10ms", Max: "10m",
				Doc: "the age of the old block that `how: stale` puts back (default 1s). brownout copies the " +
					"block when the fault begins, and kills the node this much later",
			},
			{
				Name: "restart", Type: Duration, Min: "1ms", Max: "10m",
				Doc: "how long the node stays down after the damage. By default, it stays down for the fault's " +
					"duration (`for`), or for 1s if the fault has none",
			},
		},
	},
	{
		Name: "power.loss", Doc: "cut a node's power, so that it loses the data that is not yet durable",
		Subsystem: SubsystemDisk,
		Effects:   always(EndsProcess | LosesUnsyncedData | DropsConnections | LoadsHostDisk),
		Providers: []Provider{providerFUSE, {Name: "ext4", Needs: "a loop device", Disk: OnLoopDevice}},
		Mechanism: "brownout kills the node, discards the changes that were not yet durable, and mounts the " +
			"disk again. With the provider `fuse`, brownout's file system slowfs records such changes from the " +
			"node's first start. With the provider `ext4`, the node has a real ext4 file system on a loop " +
			"device, which brownout shuts down by force.\n" +
			"\n" +
			"" + nodeSilentNote + ".\n" +
			"\n" +
			"With the provider `fuse`, these rules decide what survives:\n" +
			"\n" +
			"- **File contents.** A file returns to the contents and size that it had when it was last " +
			"synced. A file is synced by fsync, fdatasync, msync(MS_SYNC), syncfs and sync, and by a write " +
			"with O_SYNC, O_DSYNC or RWF_DSYNC. Each of these saves the whole file, even where Linux would " +
			"sync only a range. close, O_DIRECT, sync_file_range and an fsync of the directory save no " +
			"contents.\n" +
			"- **Background writeback.** Linux eventually writes data to disk without a sync, and so does " +
			"slowfs. Unsynced contents are lost if they were written in the last 30 s, and kept if they are " +
			"older than 35 s. slowfs also keeps newer contents if it would need more than 128 MiB of memory " +
			"to undo them, and the result then says how many bytes survived in this way. Permissions, owners " +
			"and file times are never lost.\n" +
			"- **Start scripts.** A script that starts a node often writes its configuration by shell " +
			"redirection, as in `echo x >> conf`. Until the cluster is ready for the first time, slowfs " +
			"treats those bytes as synced, like configuration that was installed long ago. In the data directory, " +
			"the exception does not cover later redirections, the names of new files, or what other programs such " +
			"as cp or sed -i write. To keep those too, end the script with `sync`.\n" +
			"- **File names with `names: ordered`.** Creating, linking, renaming and removing a file become " +
			"durable when the file system commits its journal, as on ext4 and xfs. All such changes since " +
			"the last commit are lost, in every directory, unless they are older than 30 s. syncfs and sync " +
			"cause a commit, and so does an fsync or fdatasync of a changed file or directory. An fdatasync " +
			"causes no commit if the program has only overwritten existing, non-zero data in the file.\n" +
			"- **Real file systems can differ from `names: ordered`.** ext4 often keeps more, because it " +
			"also commits every 5 s and at any fsync of a directory. btrfs can keep less, because there the " +
			"fsync of one file need not save a change to the name of another.\n" +
			"- **File names with `names: synced`.** A change to a name survives only after an fsync of a " +
			"directory that it changed, a syncfs or a sync, however old the change is. slowfs also keeps the " +
			"oldest committed changes once it has recorded more than 16,384 changes or 1 GiB of removed files. In " +
			"a new directory, the parent directory must have been synced too. A rename survives completely or not " +
			"at all, together with the earlier changes that it depends on.\n" +
			"- **Data loss that occurs only with `names: synced`.** That setting keeps only what POSIX " +
			"guarantees, which is less than common file systems keep. If a run finds lost data with that " +
			"setting, its verdict therefore says whether ext4 and xfs would have lost the data too. The " +
			"fault's measurements have the counts behind this: `strict_only_n` is the number of changes to " +
			"names that only `synced` loses, and `default_lost_n` is the number of files and names that " +
			"`ordered` also loses",
		Probe: "brownout writes test files in the node's data directory, and fsyncs only part of their data. " +
			"These fsyncs do not save any of the node's own data. The fsynced part must survive and the rest " +
			"must be lost, except that `ext4` may already have written the rest in the background. " +
			nodeSilentProbeNote,
		SelectorForm: OnNodes, Instant: true, Params: []Param{
			{Name: "restart", Type: Duration, Min: "1ms", Max: "10m", Doc: restartOrNeverDoc, AllowsNever: true},
			{
				Name: "names", Type: Word, Default: "ordered", Words: []string{"ordered", "synced"},
				Doc: "decides which creations, renames and removals of files survive the power loss. `ordered` " +
					"follows the journal of ext4 and xfs, and keeps those that it had committed. `synced` keeps " +
					"only those that POSIX guarantees, and needs the provider `fuse`",
			},
			lostTailParam,
		},
	},
	{
		Name: "disk.contend", Doc: "run another process that writes and fsyncs on a node's disk",
		Subsystem: SubsystemDisk,
		Effects:   always(LoadsHostDisk),
		Advice:    diskAdvice,
		Culprit:   "disk",
		Providers: []Provider{{Name: "tenant"}},
		Mechanism: "A process outside the node's cgroup writes and fsyncs its own files, on the file system " +
			"that holds the node's data",
		Probe: "brownout reads from the kernel how many bytes the competing process wrote. It also measures " +
			"the disk's fsync latency before and during the fault",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "rate", Type: Count, Unit: "writes/s", Required: true, Min: "1", Max: "100k",
				Worse: HigherIsWorse,
				Doc: "the number of writes per second, each followed by an fsync. The verification fails if the " +
					"disk cannot keep up",
			},
			{
				Name: "size", Type: ByteSize, Default: "64KiB", Min: "4KiB", Max: "16MiB",
				Doc: "the size of each write of the competing process",
			},
			{
				Name: "workers", Type: Count, Unit: NoUnit, Default: "4", Min: "1", Max: "64",
				Doc: "the number of writes that the competing process runs at the same time",
			},
		},
	},
}

// lostTailParam is the parameter that selects what a power loss does with unsynced data at the end of a file. It has no
// default value, because a default would become part of the hash of every plan that omits the parameter.
var lostTailParam = Param{
	Name: "tail", Type: Word, Words: []string{"cut", "zeros"},
	Doc: "what a file looks like after data that was appended to it is lost. With `cut`, the default, the file " +
		"is shorter. With `zeros`, it keeps its new size and ends in zeros, as if the size had reached the " +
		"disk before the data. Fsynced bytes never change",
}
