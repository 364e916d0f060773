package faultfs

import (
	"context"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// SetProvisioning starts or ends provisioning, the phase in which a node is first set up. During it, bytes written
// through a shell's redirection are durable at once. A start script writes a store's configuration that way, seconds
// before the fault. On a real machine that file would be old, and losing it would blame the store for the script's
// missing fsync.
func (s *Server) SetProvisioning(on bool) { s.provisioning.Store(on) }

// isLayerProvisioning reports whether the path is in a container's writable layer while the node is being provisioned.
// A change to such a path is durable at once, whichever program makes it.
func (s *Server) isLayerProvisioning(file string) bool {
	return s.provisioning.Load() && strings.HasPrefix(file, ContainerLayerDir+"/")
}

var shellNames = []string{"sh", "dash", "bash", "ash", "ksh", "zsh", "busybox"}

// isShellWrite reports whether a shell is opening a file for writing during provisioning.
func (s *Server) isShellWrite(ctx context.Context, flags uint32) bool {
	caller, ok := fuse.FromContext(ctx)
	if !ok || !s.provisioning.Load() || flags&unix.O_ACCMODE == unix.O_RDONLY {
		return false
	}
	exe, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", caller.Pid)) // exe is empty for a caller outside the node
	return slices.Contains(shellNames, path.Base(exe))
}
