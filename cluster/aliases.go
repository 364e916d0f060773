package cluster

import (
	"brownout/cluster/internal/sandbox"
)

// These types are also used inside a node. For their fields, see `go doc brownout/cluster/internal/sandbox NAME`.
type (
	// A Command is the program that a node runs: its Argv, its Env, and the Files to create for it.
	Command = sandbox.Command
	// An ExecResult is the output and the exit code of a command that ran in a node.
	ExecResult = sandbox.ExecResult
	// A RestartPolicy specifies after which exits a node is restarted automatically.
	RestartPolicy = sandbox.RestartPolicy
	// A Container runs a node's commands in an image, inside a user namespace.
	Container = sandbox.Container
	// A Mount is a file or directory that is mounted at a path inside a [Container].
	Mount = sandbox.Mount
	// A MountKind specifies what backs a [Mount].
	MountKind = sandbox.MountKind
)

// Values of [RestartPolicy] and [MountKind].
const (
	RestartOnFailure = sandbox.RestartOnFailure
	RestartAlways    = sandbox.RestartAlways
	MountVolume      = sandbox.MountVolume
	MountBind        = sandbox.MountBind
	MountShared      = sandbox.MountShared
	MountTmpfs       = sandbox.MountTmpfs
	MountFile        = sandbox.MountFile
)

// The environment of a node's programs.
const (
	SearchPath      = sandbox.SearchPath      // their PATH
	NodeUser        = sandbox.NodeUser        // their user, except in a container
	DefaultTmpBytes = sandbox.DefaultTmpBytes // the size of /tmp
	DefaultShmBytes = sandbox.DefaultShmBytes // the size of /dev/shm
	ContainerIDBase = sandbox.ContainerIDBase // the host's ID of a container's root
	ContainerIDs    = sandbox.ContainerIDs    // the number of a container's user and group IDs
)
