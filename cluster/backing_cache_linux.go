package cluster

import (
	"context"
	"io/fs"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/cgroup"
)

// Without passthrough, slowfs caches a node's data twice: in its mount, which the kernel charges to the node, and in
// the backing files, which it charges to brownout. The second copy would hide a memory limit from the node.

const backingCacheInterval = 200 * time.Millisecond

// limitBackingCaches keeps the nodes' cached data within their memory limits, until the cluster goes down.
func (c *Cluster) limitBackingCaches() {
	for tick := time.Tick(backingCacheInterval); ; {
		select {
		case <-c.downStarted:
			return
		case <-tick:
		}
		for _, n := range c.allNodes {
			n.limitBackingCache()
		}
	}
}

// startLimitingBackingCaches starts [Cluster.limitBackingCaches] if the disks need it.
func (c *Cluster) startLimitingBackingCaches(ctx context.Context) {
	if path := c.DiskPath(ctx); path.SlowFS && !path.Passthrough && !c.cfg.LeanDisk {
		c.background.Go(c.limitBackingCaches)
	}
}

// limitBackingCache evicts the backing files that would not fit into the node's free memory.
func (n *Node) limitBackingCache() {
	limit, err := n.Group().MemoryLimit()
	if err != nil || limit == cgroup.NoMemoryLimit {
		return
	}
	memory, _ := n.Group().Memory()
	free := limit - memory.Usage

	// The node may remove files meanwhile, so errors are expected.
	_ = filepath.WalkDir(filepath.Join(n.dir, "data"), func(path string, _ fs.DirEntry, _ error) error {
		var st unix.Stat_t
		if unix.Lstat(path, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFREG {
			return nil
		}
		if size := st.Blocks * 512; size <= free {
			free -= size
		} else if fd, err := unix.Open(path, unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0); err == nil {
			_ = unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED)
			unix.Close(fd)
		}
		return nil
	})
}
