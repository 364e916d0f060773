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

// What the supervisor and a sandbox's init say to each other over a socket pair:
// JSON objects, one after the other. Requests are answered in order, each by a
// response with the same number; number 0 is a notification.

// A request is a command from the supervisor to init.
type request struct {
	Seq    int            `json:"seq"`
	Verb   verb           `json:"verb"`
	Setup  *sandboxSpec   `json:"setup,omitempty"`
	Run    *Command       `json:"run,omitempty"`
	Signal syscall.Signal `json:"signal,omitempty"`
	Offset time.Duration  `json:"offset_ns,omitempty"` // of the target's monotonic and boot time
	Rules  *faultfs.Rules `json:"rules,omitempty"`
	PID    int            `json:"pid,omitempty"`
	Job    int64          `json:"job,omitempty"`   // id of a one-off command
	Torn   *float64       `json:"torn,omitempty"`  // of lose: share of last writes that survives; of arm: whether there is one
	Brief  bool           `json:"brief,omitempty"` // of stats: without histograms
	Names  bool           `json:"names,omitempty"` // of lose and arm: whether names go whose directory was not synced
	Zeros  bool           `json:"zeros,omitempty"` // of lose: whether files keep their new size

	Trigger *faultfs.Trigger   `json:"trigger,omitempty"` // of hold; Job is its id
	Clock   *wallclock.Request `json:"clock,omitempty"`
}

type verb string

const (
	verbSetup   verb = "setup"   // build the sandbox; the first order
	verbStart   verb = "start"   // run the target
	verbSignal  verb = "signal"  // send the target a signal
	verbRules   verb = "rules"   // put new rules for the disk active
	verbStats   verb = "stats"   // of the disk
	verbTrap    verb = "trap"    // put new rules for the target's own calls active
	verbTrapped verb = "trapped" // what those met of them
	verbBeside  verb = "beside"  // run another program
	verbKill    verb = "kill"    // end it
	verbExec    verb = "exec"    // run a one-off command in the cgroup; answered when it exits
	verbPoll    verb = "poll"    // the same outside the cgroup
	verbCancel  verb = "cancel"  // kill a one-off command
	verbShut    verb = "shut"    // lose what is not on the disk's own device
	verbArm     verb = "arm"     // keep what the disk would lose with power
	verbSync    verb = "sync"    // make everything on the disk durable
	verbLose    verb = "lose"    // lose it, and mount the disk again
	verbHold    verb = "hold"    // arm a trigger on a file operation
	verbRelease verb = "release" // disarm it, and let the operation continue
	verbClock   verb = "clock"   // skew or read the wall clock
	verbInit    verb = "init"    // verbExec, with triggers suspended until the next start
	verbFileOps verb = "fileops" // list the kinds of file operation
)

// A sandboxSpec describes the sandbox that init builds.
type sandboxSpec struct {
	Name  string        `json:"name"`            // host name
	Dir   string        `json:"dir"`             // of the node on the host, hidden below the sandbox's root while it is built
	Disk  string        `json:"disk"`            // see Config
	Hosts string        `json:"hosts"`           // content of /etc/hosts
	UID   int           `json:"uid"`             // of the target; 0 if it cannot have its own
	Pass  bool          `json:"pass"`            // see Config.Passthrough
	Trap  []faultfs.Op  `json:"trap,omitempty"`  // see Config
	Block string        `json:"block,omitempty"` // device that holds the data, if not Dir
	Loop  bool          `json:"loop,omitempty"`  // see Config
	Keep  *faultfs.Keep `json:"keep,omitempty"`  // see Config
	Show  []string      `json:"show,omitempty"`  // see Furniture
	Image string        `json:"image,omitempty"` // see Furniture
	Joins int           `json:"joins"`           // number of inherited files of v1 hierarchies, from fdJoin on
	Into  bool          `json:"into"`            // whether fdCgroup is inherited

	Procs int `json:"procs"` // number of inherited cgroup.procs files, after the tasks files

	Watch  bool           `json:"watch,omitempty"` // see Config.WatchFiles
	Lean   bool           `json:"lean,omitempty"`  // see Config.LeanDisk
	Volume faultfs.Volume `json:"volume,omitzero"` // see Config.Resources
	CPUs   []int          `json:"cpus"`            // see Node.CPUs
	Files  int64          `json:"files,omitempty"` // see Config.Resources

	Hostname  string         `json:"hostname"`
	TmpBytes  int64          `json:"tmp_bytes"`
	ShmBytes  int64          `json:"shm_bytes"`
	Foreign   bool           `json:"foreign,omitempty"` // the target is not this binary, and needs more of a machine
	Cgroups   []cgroup.View  `json:"cgroups,omitempty"` // to show in /sys/fs/cgroup
	Container *containerSpec `json:"container,omitempty"`

	layer rootLayer // how the container's writable layer is stored; init's own
	loop  *dm.Loop  // device of its disk; init's own
}

// Files that init inherits.
const (
	fdControl = 3 + iota // socket pair
	fdStdout             // of the target
	fdStderr
	fdExe    // detached mount of this binary
	fdCgroup // directory of the target's v2 cgroup, or /dev/null
	fdJoin   // first of the tasks files of the target's v1 cgroups
)

// A response answers a request, or notifies the supervisor of an event.
type response struct {
	Seq    int                        `json:"seq,omitempty"`
	Error  string                     `json:"error,omitempty"`
	PID    int                        `json:"pid,omitempty"` // of the target, as the sandbox sees it
	Stats  *faultfs.Stats             `json:"stats,omitempty"`
	Own    map[faultfs.Op]faultfs.Own `json:"own,omitempty"`
	Loss   *faultfs.Loss              `json:"loss,omitempty"`
	Result *ExecResult                `json:"result,omitempty"`
	Layer  rootLayer                  `json:"layer,omitzero"`  // of start: how a container's writable layer is stored
	Exit   *exit                      `json:"exit,omitempty"`  // notification: the target ended
	Disk   string                     `json:"disk,omitempty"`  // notification: the disk's server ended, and why
	Notes  []string                   `json:"notes,omitempty"` // of setup: what could not be had

	ProbeCPU time.Duration `json:"probe_cpu_ns,omitempty"` // of a process outside the cgroup that has just exited

	Held    *heldCall       `json:"held,omitempty"`    // notification: a trigger fired
	Matched int             `json:"matched,omitempty"` // of release
	FileOps []faultfs.Tally `json:"file_ops,omitempty"`

	Clocks []wallclock.Reading `json:"clocks,omitempty"`
}

// An exit says how a target ended.
type exit struct {
	PID    int            `json:"pid"` // as the sandbox sees it
	Code   int            `json:"code"`
	Signal syscall.Signal `json:"signal,omitempty"`
	Core   bool           `json:"core,omitempty"`
}

func exitOf(pid int, ws syscall.WaitStatus) exit {
	if ws.Signaled() {
		return exit{PID: pid, Signal: ws.Signal(), Core: ws.CoreDump()}
	}
	return exit{PID: pid, Code: ws.ExitStatus()}
}

// status is the exit code as a shell reports it.
func (e exit) status() int {
	if e.Signal != 0 {
		return 128 + int(e.Signal)
	}
	return e.Code
}

// String is the cause in words.
func (e exit) String() string {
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
func socketPair(name string) (ours, theirs *os.File, err error) {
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
