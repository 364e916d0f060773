package sandbox

import (
	"syscall"
	"time"
)

// A Command describes a program to run in a node's sandbox.
type Command struct {
	Argv []string // Argv[0] is a path inside the sandbox; "/bin/brownout" is this binary
	Env  []string
	// Files are written before each start, owned by the node's user. Keys are paths relative to the sandbox's root.
	Files map[string][]byte
	// Init is a command that runs before Argv whenever the node's disk is empty, with the same Env and Files. Its
	// writes are made durable.
	Init []string
	// Dir is the working directory of Argv and Init outside a container. It is created if necessary. The default is /.
	Dir string

	Restart      RestartPolicy
	MaxRestarts  int            // maximum number of consecutive restarts by the policy; 0 means no limit
	RestartDelay time.Duration  // fixed pause before a restart by the policy; 0 selects exponential backoff
	OneShot      bool           // set if the program is meant to finish with exit code 0; see [cluster.Node.Completed]
	StopSignal   syscall.Signal // signal that [cluster.Node.Terminate] sends first; default SIGTERM
}

// An ExecResult is the outcome of a one-off command in a node; see [cluster.Node.Exec].
type ExecResult struct {
	Code   int    // exit code; 128 plus the number of a fatal signal; -1 if the command did not finish
	Stdout []byte // the first MiB of standard output
	Tail   string // the last 20 lines of stdout and stderr together
}

// A RestartPolicy specifies after which exits a node is restarted automatically. It never applies to an exit that a
// fault or the testbed caused.
type RestartPolicy string

// Values of [Command.Restart]. The zero value never restarts.
const (
	RestartOnFailure RestartPolicy = "on-failure"
	RestartAlways    RestartPolicy = "always"
)

// SearchPath is the PATH of a node's programs.
const SearchPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// NodeUser is the name of the user that runs the target on every node that is not a container.
const NodeUser = "brownout"

// Default sizes of a node's /tmp and /dev/shm. Only pages in use take memory.
const (
	DefaultTmpBytes = 1 << 30
	DefaultShmBytes = 1 << 30
)
