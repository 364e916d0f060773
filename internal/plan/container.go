package plan

import "net/netip"

// A Container is a service of a compose file, merged with the configuration of its image. The enclosing [Program] holds
// its command and environment. Relative host paths are resolved against the scenario's directory.
type Container struct {
	Service string `json:"service"`
	Image   string `json:"image"`    // the image name as written in the compose file
	ImageID string `json:"image_id"` // digest of the image's configuration
	Archive string `json:"archive"`  // the docker save archive or OCI layout that contains the image

	User     string   `json:"user,omitempty"`      // USER or USER:GROUP, by name or number; "" is root
	GroupAdd []string `json:"group_add,omitempty"` // supplementary groups
	Dir      string   `json:"working_dir,omitempty"`

	Hostname   string   `json:"hostname,omitempty"`    // "" for the node's name
	Aliases    []string `json:"aliases,omitempty"`     // further names that resolve to the service's nodes
	ExtraHosts []string `json:"extra_hosts,omitempty"` // extra lines for the container's /etc/hosts: "ADDRESS NAME"

	Mounts   []Mount `json:"mounts,omitempty"` // sorted so that a parent directory precedes the mounts below it
	ReadOnly bool    `json:"read_only,omitempty"`
	ShmBytes int64   `json:"shm_bytes,omitempty"`

	CPUs        float64             `json:"cpus,omitempty"`
	MemoryBytes int64               `json:"memory_bytes,omitempty"`
	Pids        int64               `json:"pids,omitempty"`
	Ulimits     map[string][2]int64 `json:"ulimits,omitempty"` // the soft and hard limit by name; -1 means unlimited

	Restart     string `json:"restart,omitempty"` // the restart policy: "", "on-failure" or "always"
	MaxRestarts int    `json:"max_restarts,omitempty"`
	StopSignal  string `json:"stop_signal,omitempty"`

	Instances []Instance `json:"instances,omitempty"` // one for each node of the service, or empty
	// Ignored lists the keys of the compose file that brownout ignores although they affect the service.
	Ignored []string `json:"ignored,omitempty"`
}

// An Instance holds the settings that differ between the nodes of a service.
type Instance struct {
	Name string `json:"name,omitempty"` // a further name that resolves to this node
	// Addresses holds IP addresses of the node, which exist only inside the testbed. IPv4 addresses replace the node's
	// default address, and the node's names resolve to the first of them.
	Addresses []netip.Prefix `json:"addresses,omitempty"`
}

// IP4 returns the first IPv4 address, or the zero address.
func (i Instance) IP4() netip.Addr {
	for _, a := range i.Addresses {
		if a.Addr().Is4() {
			return a.Addr()
		}
	}
	return netip.Addr{}
}

// A Mount is a volume, bind mount, tmpfs or file of a [Container].
type Mount struct {
	Kind     string `json:"kind"`
	Target   string `json:"target"`           // absolute path in the container
	Source   string `json:"source,omitempty"` // a volume's name, or a host path
	ReadOnly bool   `json:"read_only,omitempty"`
	IsFile   bool   `json:"is_file,omitempty"` // the source of a bind mount is a file, not a directory
	NoCopy   bool   `json:"no_copy,omitempty"` // the volume starts empty instead of with the image's files
	Bytes    int64  `json:"bytes,omitempty"`   // size of a tmpfs
	Content  string `json:"content,omitempty"` // the content of a file mount that has no Source
	Mode     uint32 `json:"mode,omitempty"`    // the permission bits of a file mount
	Subpath  string `json:"subpath,omitempty"` // the part of Source that is mounted
	Shared   bool   `json:"shared,omitempty"`  // all nodes that bind-mount the same Source share one copy
}

// Values of [Mount.Kind].
const (
	MountVolume = "volume" // a directory on the node's disk
	MountShared = "shared" // a volume that several nodes share
	MountBind   = "bind"
	MountTmpfs  = "tmpfs"
	MountFile   = "file" // a compose secret or config
)
