package sandbox

import (
	"io/fs"

	"brownout/internal/plan"
)

// A container's user or group N is ContainerIDBase+N on the host, for N below ContainerIDs. Distributions and
// container managers leave this range unused (systemd.io/UIDS-GIDS).
const (
	ContainerIDBase = 1_900_100_000
	ContainerIDs    = 65536
)

// A Container runs a node's commands in an image, inside a user namespace. Its writable layer survives restarts.
// Disk faults act on its volumes; see also [cluster.Config.LayersOnDisk].
//
// [Command.Env] is the whole environment, and a bare Argv[0] is looked up in its PATH. [Command.Files] is not
// supported; use [MountFile].
type Container struct {
	// Root is the unpacked image, with owners shifted by [ContainerIDBase]. Nodes share it and never change it.
	Root     string
	UID, GID int // user and group of the commands, inside the container
	// Groups holds the supplementary group IDs of the commands.
	Groups   []int
	Dir      string // working directory, created if missing; default /
	Mounts   []Mount
	ReadOnly bool                // the root file system is read-only
	Ulimits  map[string][2]int64 // soft and hard limit by name, such as nofile; -1 is unlimited

	Instances []plan.Instance // names and static addresses of the group's nodes, in order; optional
	Omit      []string        // host paths that are skipped when the source of a bind mount is copied
}

// A Mount is a file or directory that is mounted at a path inside a [Container].
type Mount struct {
	Kind     MountKind
	Target   string // absolute path in the container
	Source   string
	ReadOnly bool
	NoCopy   bool        // if set, a new volume starts empty instead of with the image's content
	Bytes    int64       // size of a tmpfs; default [DefaultTmpBytes]
	Content  []byte      // content of a [MountFile]
	Mode     fs.FileMode // permissions of a file (default 0444) or a tmpfs (default 1777)
	Subpath  string      // the part of a volume or bind mount to mount; created as a directory if missing
	Shared   bool        // for a bind mount: all nodes with the same Source use one copy, as with [MountShared]
}

// A MountKind specifies what backs a [Mount].
type MountKind string

// Values of [Mount.Kind].
const (
	// MountVolume is a directory on the node's disk, named by Source. A new volume gets the content, owner and mode
	// of the image's Target.
	MountVolume MountKind = "volume"
	// MountBind is a private copy of the host's file or directory Source. A writable directory is copied to the node's
	// disk. If Source is missing, the mount is an empty directory that the container's user owns.
	MountBind MountKind = "bind"
	// MountShared is a volume that all nodes with the same Source share. For disk faults, see
	// [cluster.Config.LayersOnDisk].
	MountShared MountKind = "shared"
	MountTmpfs  MountKind = "tmpfs"
	MountFile   MountKind = "file"
)
