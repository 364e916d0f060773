package sandbox

import (
	"cmp"
	"fmt"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/faultfs"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/dm"
	"brownout/internal/sys/tracer"
)

// This file defines the protocol between the supervisor and a sandbox's init: a stream of JSON objects over a socket
// pair. Init handles requests in order, and each response carries its request's sequence number. A response with number
// 0 is a notification.

// A Request is a command from the supervisor to a sandbox's init process.
type Request struct {
	Seq         int            `json:"seq"`
	Verb        Verb           `json:"verb"`
	Setup       *Spec          `json:"setup,omitempty"`
	Run         *Command       `json:"run,omitempty"`
	Signal      syscall.Signal `json:"signal,omitempty"`
	ClockOffset time.Duration  `json:"offset_ns,omitempty"` // offset of the target's monotonic and boot clocks
	CPUs        []int          `json:"cpus,omitempty"`
	Rules       *faultfs.Rules `json:"rules,omitempty"`
	PID         int            `json:"pid,omitempty"`
	// JobID is the ID of a one-off command, or of a trigger that pauses a file operation.
	JobID int64 `json:"job,omitempty"`
	// TornFraction is, for VerbLosePower, the fraction of each file's last write that survives. For VerbTrackUnsynced,
	// any non-nil value enables such partial writes.
	TornFraction   *float64 `json:"torn,omitempty"`
	OmitHistograms bool     `json:"brief,omitempty"` // for VerbDiskStats: omit the latency histograms
	// IncludeDirEntries makes VerbLosePower and VerbTrackUnsynced include the directory entries whose directory was not
	// synced.
	IncludeDirEntries bool `json:"names,omitempty"`
	// ZeroFillLostData makes VerbLosePower keep the size of a file that has grown. The lost part then reads as zeros.
	ZeroFillLostData bool `json:"zeros,omitempty"`

	Trigger *faultfs.Trigger `json:"trigger,omitempty"` // for VerbArmTrigger: selects the file operation to pause
	Trace   *tracer.Request  `json:"trace,omitempty"`

	HoldQuery *faultfs.HoldQuery `json:"holds,omitempty"` // for VerbDiskHolds
}

// A Verb is the kind of a request to a sandbox's init process.
type Verb string

const (
	VerbSetup        Verb = "setup"   // build the sandbox; always the first request
	VerbStart        Verb = "start"   // run the target
	VerbSignal       Verb = "signal"  // send the target a signal
	VerbDiskRules    Verb = "rules"   // replace the disk's fault rules
	VerbDiskStats    Verb = "stats"   // return the disk's statistics
	VerbDiskTallies  Verb = "tallies" // return the active fault rules, and what they did
	VerbDiskHolds    Verb = "holds"   // return how long the latest file operations were delayed
	VerbTrapRules    Verb = "trap"    // replace the fault rules for intercepted system calls
	VerbFlushLogs    Verb = "flush"   // copy the target's pending output to its log files
	VerbStartSidecar Verb = "beside"  // start another program outside the node's cgroup
	VerbKillSidecar  Verb = "kill"    // kill a program that VerbStartSidecar started
	// run a one-off command in the node's cgroup; the response is sent when it exits
	VerbExec              Verb = "exec"
	VerbExecOutsideCgroup Verb = "poll"    // run a one-off command outside the node's cgroup
	VerbCancelJob         Verb = "cancel"  // kill a one-off command
	VerbShutdownDisk      Verb = "shut"    // shut down and remount the ext4 on the loop device
	VerbTrackUnsynced     Verb = "arm"     // start tracking unsynced changes for a power loss
	VerbSyncDisk          Verb = "sync"    // make everything on the disk durable
	VerbLosePower         Verb = "lose"    // drop the unsynced changes and remount the disk
	VerbArmTrigger        Verb = "hold"    // arm a trigger that pauses a file operation
	VerbReleaseTrigger    Verb = "release" // disarm a trigger and let its paused operation continue
	VerbTrace             Verb = "trace"   // pass a request to the tracer
	// run [Command.Init] like VerbExec, and suspend the triggers until the next start
	VerbRunInitCommand Verb = "init"
	VerbSetCPUs        Verb = "cpus"    // change the CPUs of the programs that start from now on
	VerbFileOps        Verb = "fileops" // list the kinds of file operation that the node has performed
)

// A Spec describes the sandbox that a node's init process builds.
type Spec struct {
	Name string `json:"name"` // name of the node
	Dir  string `json:"dir"`  // the node's host directory; the new root is mounted over it
	// what backs /data: [cluster.DiskSlowFS] or [cluster.DiskPlain]
	Disk           string        `json:"disk"`
	HostsFile      string        `json:"hosts"`           // content of /etc/hosts
	UID            int           `json:"uid"`             // user ID of the target; 0 if the host has no free user IDs
	Pass           bool          `json:"pass"`            // slowfs passes reads and writes directly to the backing files
	TrappedOps     []faultfs.Op  `json:"trap,omitempty"`  // file operations to intercept with seccomp
	Block          string        `json:"block,omitempty"` // block device with the data; "" if the data is in Dir
	UseLoopDevice  bool          `json:"loop,omitempty"`  // the node's disk is an ext4 on a loop device
	TrackedChanges *faultfs.Keep `json:"keep,omitempty"`  // kinds of unsynced changes to track from the start; may be nil
	HostPaths      []string      `json:"show,omitempty"`  // host files and directories to mount at the same path
	Image          string        `json:"image,omitempty"` // root directory that replaces the host's programs; optional
	// NumTasksFiles is the number of cgroup v1 tasks files that init inherits, starting at fdFirstTasksFile.
	NumTasksFiles  int  `json:"joins"`
	HasCgroupV2Dir bool `json:"into"` // whether the inherited descriptor fdCgroup is a cgroup v2 directory

	NumProcsFiles int `json:"procs"` // number of cgroup.procs files that init inherits, which follow the tasks files

	ServesFsync bool `json:"fsync,omitempty"` // slowfs takes fsyncs from a seccomp filter
	// slowfs observes file operations; see [cluster.Config.WatchFiles]
	WatchFiles bool `json:"watch,omitempty"`
	// slowfs syncs nothing to the host's disk; see [cluster.Config.LeanDisk]
	SkipHostSync bool           `json:"lean,omitempty"`
	DiskLimits   faultfs.Volume `json:"volume,omitzero"` // the disk's latency, IOPS and bandwidth limits without faults
	CPUs         []int          `json:"cpus"`            // the CPUs on which the node's programs run
	Files        int64          `json:"files,omitempty"` // limit on the number of open files; 0 means no limit is set

	Hostname string `json:"hostname"`
	TmpBytes int64  `json:"tmp_bytes"`
	ShmBytes int64  `json:"shm_bytes"`
	// IsExternalProgram is true if the target is an external program (it implements [cluster.Furnished]). Such a
	// program expects more of an ordinary machine, such as service directories, than this binary does.
	IsExternalProgram bool           `json:"foreign,omitempty"`
	Cgroups           []cgroup.View  `json:"cgroups,omitempty"` // the cgroups to mount at /sys/fs/cgroup
	Container         *ContainerSpec `json:"container,omitempty"`

	layer rootLayer // how the container's writable layer is stored; set by init
	loop  *dm.Loop  // loop device of the node's disk; set by init
}

// File descriptors that a sandbox's init process inherits from the supervisor.
const (
	fdControl = 3 + iota // init's end of the socket pair to the supervisor
	fdStdout             // the target's stdout.log
	fdStderr
	fdExe            // a detached mount of this binary, which init attaches inside the sandbox
	fdCgroup         // directory of the target's v2 cgroup, or /dev/null
	fdFirstTasksFile // first of the tasks files of the target's v1 cgroups
)

// A Response answers a request, or notifies the supervisor of an event.
type Response struct {
	Seq   int    `json:"seq,omitempty"`
	Error string `json:"error,omitempty"`
	// IsDenied is set if the cause of Error is that the host refused a system call.
	IsDenied bool           `json:"denied,omitempty"`
	PID      int            `json:"pid,omitempty"` // PID of the started program inside the sandbox
	Stats    *faultfs.Stats `json:"stats,omitempty"`
	// CountersFD is set for VerbDiskStats: init's descriptor of the counters of the current mount.
	CountersFD int            `json:"counters_fd,omitempty"`
	Holds      []faultfs.Hold `json:"holds,omitempty"` // the result of VerbDiskHolds

	// The results of VerbDiskTallies.
	SlowfsFaults faultfs.Enforced `json:"slowfs_faults,omitzero"`
	TrapFaults   faultfs.Enforced `json:"trap_faults,omitzero"`

	Loss   *faultfs.Loss `json:"loss,omitempty"`
	Result *ExecResult   `json:"result,omitempty"`
	// Layer is set for VerbStart, and describes how a container's writable layer is stored.
	Layer          rootLayer `json:"layer,omitzero"`
	Exit           *ExitInfo `json:"exit,omitempty"` // notification that the target has exited
	DiskExitReason string    `json:"disk,omitempty"` // notification with the reason why slowfs exited
	// Notes describes each privilege that could not be dropped when a program was started.
	Notes []string `json:"notes,omitempty"`

	// ProbeCPU is the CPU time of a process outside the node's cgroup that has just exited.
	ProbeCPU time.Duration `json:"probe_cpu_ns,omitempty"`

	HeldCall *heldCall `json:"held,omitempty"` // notification that a trigger has paused a file operation
	// MatchedCalls is the result of VerbReleaseTrigger: the number of file operations that matched the trigger.
	MatchedCalls int             `json:"matched,omitempty"`
	FileOps      []faultfs.Tally `json:"file_ops,omitempty"`

	Trace       tracer.Reply   `json:"trace,omitzero"`
	WorkerCrash syscall.Signal `json:"crash,omitempty"`      // notification that a traced child process has crashed
	TracerPID   int            `json:"tracer_pid,omitempty"` // for VerbTrace: the tracer's PID inside the sandbox
}

// An ExitInfo describes how a process exited.
type ExitInfo struct {
	PID    int            `json:"pid"` // PID inside the sandbox
	Code   int            `json:"code"`
	Signal syscall.Signal `json:"signal,omitempty"`
	Core   bool           `json:"core,omitempty"`
}

func newExitInfo(pid int, ws syscall.WaitStatus) ExitInfo {
	if ws.Signaled() {
		return ExitInfo{PID: pid, Signal: ws.Signal(), Core: ws.CoreDump()}
	}
	return ExitInfo{PID: pid, Code: ws.ExitStatus()}
}

// ShellExitCode returns the exit code as a shell reports it.
func (e ExitInfo) ShellExitCode() int {
	if e.Signal != 0 {
		return 128 + int(e.Signal)
	}
	return e.Code
}

// String describes the exit, for example as "exit code 1" or "killed by SIGKILL".
func (e ExitInfo) String() string {
	switch {
	case e.Signal != 0 && e.Core:
		return fmt.Sprintf("killed by %s (core dumped)", SignalName(e.Signal))
	case e.Signal != 0:
		return "killed by " + SignalName(e.Signal)
	}
	return fmt.Sprintf("exit code %d", e.Code)
}

func SignalName(s syscall.Signal) string {
	return cmp.Or(unix.SignalName(s), fmt.Sprintf("signal %d", int(s)))
}

// NotesDir is the subdirectory of a node's directory in which the target can leave files other than its data. It is
// mounted at /notes in the sandbox, and no fault affects it.
const NotesDir = "notes"

// CloseAll closes the files that are not nil, and ignores errors.
func CloseAll(fs ...*os.File) {
	for _, f := range fs {
		if f != nil {
			f.Close()
		}
	}
}

// A heldCall is a file operation that has been paused because it matched a trigger; see [cluster.Node.HoldFileOp].
type heldCall struct {
	// Trigger is the ID of the trigger that matched.
	Trigger int          `json:"trigger"`
	Call    faultfs.Call `json:"call"`
}
