package cluster

import (
	"io/fs"
	"slices"

	"brownout/internal/plan"
)

// A container's user or group N is ContainerIDBase+N on the host, for N below ContainerIDs. Distributions and
// container managers leave this range unused (systemd.io/UIDS-GIDS).
const (
	ContainerIDBase = 1_900_100_000
	ContainerIDs    = 65536
)

// A Container runs a node's commands in an image, inside a user namespace. Its writable layer survives restarts.
// Disk faults act on its volumes; see also [Config.LayersOnDisk].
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

// An Instance holds the name and the static addresses of one node of a [Container].
type Instance = plan.Instance

// instanceOf returns the name and static addresses that a target's container specifies for node k of its group.
func instanceOf(t Target, k int) Instance {
	if f, ok := t.(Furnished); ok {
		if c := f.Furniture().Container; c != nil && k < len(c.Instances) {
			return c.Instances[k]
		}
	}
	return Instance{}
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
	// MountShared is a volume that all nodes with the same Source share. For disk faults, see [Config.LayersOnDisk].
	MountShared MountKind = "shared"
	MountTmpfs  MountKind = "tmpfs"
	MountFile   MountKind = "file"
)

// Limits are the resource limits that a node has while no fault is active; 0 means no limit. A fault can only lower
// them.
type Limits struct {
	CPUs        float64
	MemoryBytes int64
	Pids        int64
}

// Default sizes of a node's /tmp and /dev/shm. Only pages in use take memory.
const (
	DefaultTmpBytes = 1 << 30
	DefaultShmBytes = 1 << 30
)

// SearchPath is the PATH of a node's programs.
const SearchPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// NodeUser is the name of the user that runs the target on every node that is not a container.
const NodeUser = "brownout"

// A RestartPolicy specifies after which exits a node is restarted automatically. It never applies to an exit that a
// fault or the testbed caused.
type RestartPolicy string

// Values of [Command.Restart]. The zero value never restarts.
const (
	RestartOnFailure RestartPolicy = "on-failure"
	RestartAlways    RestartPolicy = "always"
)

// sandboxOptions returns the mounts, host names and limits that the node's target requests for its sandbox. ok is false
// if the target requests none, because it does not implement [Furnished].
func (n *Node) sandboxOptions() (f Furniture, ok bool) {
	t, ok := n.Target().(Furnished)
	if ok {
		f = t.Furniture()
	}
	return f, ok
}

// hostNames returns the names that resolve to the node.
func (n *Node) hostNames() []string {
	if n.isSpare() { // a spare node does not run yet, so the service's names must not resolve to it
		return []string{n.name}
	}
	f, _ := n.sandboxOptions()
	var names []string
	for _, name := range append([]string{n.name, f.Hostname, n.instance.Name}, f.Aliases...) {
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
