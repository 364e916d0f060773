package cluster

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
	"brownout/internal/sys/wallclock"
)

// This file defines the protocol between the supervisor and a sandbox's init: a stream of JSON objects over a socket
// pair. Init handles requests in order, and each response carries its request's sequence number. A response with number
// 0 is a notification.

// A request is a command from the supervisor to init.
type request struct {
	Seq    int            `json:"seq"`
	Verb   verb           `json:"verb"`
	Setup  *sandboxSpec   `json:"setup,omitempty"`
	Run    *Command       `json:"run,omitempty"`
	Signal syscall.Signal `json:"signal,omitempty"`
	Offset time.Duration  `json:"offset_ns,omitempty"` // offset of the target's monotonic and boot clocks
	Rules  *faultfs.Rules `json:"rules,omitempty"`
	PID    int            `json:"pid,omitempty"`
	Job    int64          `json:"job,omitempty"` // ID of a one-off command or a trigger
	// For verbLose, Torn is the fraction of each file's last write that survives. For verbArm, any non-nil value
	// enables torn writes.
	Torn  *float64 `json:"torn,omitempty"`
	Brief bool     `json:"brief,omitempty"` // for verbStats: omit the histograms
	// For verbLose and verbArm, Names includes the directory entries whose directory was not synced.
	Names bool `json:"names,omitempty"`
	Zeros bool `json:"zeros,omitempty"` // for verbLose: files keep their new size

	Trigger *faultfs.Trigger   `json:"trigger,omitempty"` // for verbHold: the trigger, whose ID is Job
	Clock   *wallclock.Request `json:"clock,omitempty"`
}

// A verb is the kind of a request.
type verb string

const (
	verbSetup        verb = "setup"   // build the sandbox; always the first request
	verbStart        verb = "start"   // run the target
	verbSignal       verb = "signal"  // send the target a signal
	verbDiskRules    verb = "rules"   // replace the disk's fault rules
	verbStats        verb = "stats"   // return the disk's statistics
	verbTrapRules    verb = "trap"    // replace the fault rules for intercepted system calls
	verbTrapStats    verb = "trapped" // return how many intercepted calls those rules affected
	verbStartSidecar verb = "beside"  // start another program outside the node's cgroup
	verbKillSidecar  verb = "kill"    // kill a program that verbStartSidecar started
	verbExec         verb = "exec"    // run a one-off command in the cgroup; answered when it exits
	verbPoll         verb = "poll"    // like verbExec, but outside the cgroup
	verbCancel       verb = "cancel"  // kill a one-off command
	verbShutdownDisk verb = "shut"    // shut down and remount the ext4 on the loop device
	verbArm          verb = "arm"     // start tracking unsynced changes for a power loss
	verbSync         verb = "sync"    // make everything on the disk durable
	verbLose         verb = "lose"    // drop the unsynced changes and remount the disk
	verbHold         verb = "hold"    // arm a trigger on a file operation
	verbRelease      verb = "release" // disarm a trigger and let its held operation continue
	verbClock        verb = "clock"   // skew or read the wall clock
	verbInit         verb = "init"    // like verbExec, with triggers suspended until the next start
	verbFileOps      verb = "fileops" // list the kinds of file operation that the node has performed
)

// A sandboxSpec describes the sandbox that init builds.
type sandboxSpec struct {
	Name  string        `json:"name"`            // name of the node
	Dir   string        `json:"dir"`             // the node's host directory; the new root is mounted over it
	Disk  string        `json:"disk"`            // see Config.Disk
	Hosts string        `json:"hosts"`           // content of /etc/hosts
	UID   int           `json:"uid"`             // user of the target; 0 if the host has no spare users
	Pass  bool          `json:"pass"`            // see Config.Passthrough
	Trap  []faultfs.Op  `json:"trap,omitempty"`  // see Config.Trap
	Block string        `json:"block,omitempty"` // block device with the data; "" if the data is in Dir
	Loop  bool          `json:"loop,omitempty"`  // see Config.Loop
	Keep  *faultfs.Keep `json:"keep,omitempty"`  // see Config.Keep
	Show  []string      `json:"show,omitempty"`  // see Furniture.Show
	Image string        `json:"image,omitempty"` // see Furniture.Image
	Joins int           `json:"joins"`           // number of inherited cgroup v1 tasks files, from fdFirstTasks on
	Into  bool          `json:"into"`            // whether fdCgroup is a v2 cgroup directory

	Procs int `json:"procs"` // number of inherited cgroup.procs files, after the tasks files

	Watch  bool           `json:"watch,omitempty"` // see Config.WatchFiles
	Lean   bool           `json:"lean,omitempty"`  // see Config.LeanDisk
	Volume faultfs.Volume `json:"volume,omitzero"` // see Config.Resources
	CPUs   []int          `json:"cpus"`            // see Node.CPUs
	Files  int64          `json:"files,omitempty"` // see Config.Resources

	Hostname string `json:"hostname"`
	TmpBytes int64  `json:"tmp_bytes"`
	ShmBytes int64  `json:"shm_bytes"`
	// Foreign is true for a [Furnished] target, which needs more of an ordinary machine than this binary does.
	Foreign   bool           `json:"foreign,omitempty"`
	Cgroups   []cgroup.View  `json:"cgroups,omitempty"` // the cgroups to mount at /sys/fs/cgroup
	Container *containerSpec `json:"container,omitempty"`

	layer rootLayer // how the container's writable layer is stored; set by init
	loop  *dm.Loop  // loop device of the node's disk; set by init
}

// File descriptors that init inherits.
const (
	fdControl = 3 + iota // init's end of the socket pair to the supervisor
	fdStdout             // the target's stdout.log
	fdStderr
	fdExe        // detached mount of this binary
	fdCgroup     // directory of the target's v2 cgroup, or /dev/null
	fdFirstTasks // first of the tasks files of the target's v1 cgroups
)

// A response answers a request, or notifies the supervisor of an event.
type response struct {
	Seq    int                        `json:"seq,omitempty"`
	Error  string                     `json:"error,omitempty"`
	PID    int                        `json:"pid,omitempty"` // PID of the started program inside the sandbox
	Stats  *faultfs.Stats             `json:"stats,omitempty"`
	Own    map[faultfs.Op]faultfs.Own `json:"own,omitempty"`
	Loss   *faultfs.Loss              `json:"loss,omitempty"`
	Result *ExecResult                `json:"result,omitempty"`
	Layer  rootLayer                  `json:"layer,omitzero"` // for verbStart: how a container's layer is stored
	Exit   *exitInfo                  `json:"exit,omitempty"` // notification that the target has exited
	Disk   string                     `json:"disk,omitempty"` // notification with the reason why slowfs exited
	// Notes lists the privileges that could not be dropped when a program was started.
	Notes []string `json:"notes,omitempty"`

	// ProbeCPU is the CPU time of a process outside the node's cgroup that has just exited.
	ProbeCPU time.Duration `json:"probe_cpu_ns,omitempty"`

	Held    *heldCall       `json:"held,omitempty"`    // notification that a trigger has fired
	Matched int             `json:"matched,omitempty"` // for verbRelease: number of calls that matched
	FileOps []faultfs.Tally `json:"file_ops,omitempty"`

	Clocks []wallclock.Reading `json:"clocks,omitempty"`
}

// An exitInfo describes how a process exited.
type exitInfo struct {
	PID    int            `json:"pid"` // PID inside the sandbox
	Code   int            `json:"code"`
	Signal syscall.Signal `json:"signal,omitempty"`
	Core   bool           `json:"core,omitempty"`
}

func exitOf(pid int, ws syscall.WaitStatus) exitInfo {
	if ws.Signaled() {
		return exitInfo{PID: pid, Signal: ws.Signal(), Core: ws.CoreDump()}
	}
	return exitInfo{PID: pid, Code: ws.ExitStatus()}
}

// shellCode returns the exit code as a shell reports it.
func (e exitInfo) shellCode() int {
	if e.Signal != 0 {
		return 128 + int(e.Signal)
	}
	return e.Code
}

// String describes the exit, for example as "exit code 1" or "killed by SIGKILL".
func (e exitInfo) String() string {
	switch {
	case e.Signal != 0 && e.Core:
		return fmt.Sprintf("killed by %s (core dumped)", signalName(e.Signal))
	case e.Signal != 0:
		return "killed by " + signalName(e.Signal)
	}
	return fmt.Sprintf("exit code %d", e.Code)
}

func signalName(s syscall.Signal) string {
	return cmp.Or(unix.SignalName(s), fmt.Sprintf("signal %d", int(s)))
}

// socketPair returns two connected stream sockets, both closed on exec. The
// first is for this process and non-blocking, the second for a child.
func socketPair(name string) (parentEnd, childEnd *os.File, err error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("make socket pair: %w", err)
	}
	if err := syscall.SetNonblock(fds[0], true); err != nil {
		syscall.Close(fds[0])
		syscall.Close(fds[1])
		return nil, nil, fmt.Errorf("make socket pair: %w", err)
	}
	return os.NewFile(uintptr(fds[0]), name), os.NewFile(uintptr(fds[1]), name), nil
}
