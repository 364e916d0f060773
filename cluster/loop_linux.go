package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/dm"
	"brownout/internal/sys/mount"
	"brownout/internal/sys/unsupported"
)

// With [Config.Loop], each node has its own ext4 in an image file on a loop device. The kernel detaches the device when
// its last users, the sandbox's init and its mount, are gone.
const (
	loopImageFile  = "disk.img"
	loopImageBytes = 1 << 30 // size of loopImageFile, which is sparse
)

// ProbeLoop returns an error unless the host supports [Config.Loop].
func ProbeLoop() error {
	unsupportedErr := func(why, cure string) error {
		return &unsupported.Error{What: "an ext4 on a loop device", Why: why, Cure: cure}
	}
	if _, err := findMkfs(); err != nil {
		return err
	}
	f, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return unsupportedErr(err.Error(), "modprobe loop; in a container: --privileged")
	}
	defer f.Close()
	if _, err := unix.IoctlRetInt(int(f.Fd()), unix.LOOP_CTL_GET_FREE); err != nil {
		return unsupportedErr("get a free loop device: "+err.Error(), "modprobe loop; in a container: --privileged")
	}
	return nil
}

// Creating a file durably commits ext4's journal, and with it all of the node's unsynced directory entries. The files
// that brownout syncs to verify a disk fault are therefore created before the node starts, next to its data directory.
const (
	probeFileCount = 32
	// ProbeFileBytes is the size of a [Node.ProbeFile].
	ProbeFileBytes = 64 << 10
)

func probeFilePath(root string, i int) string {
	return filepath.Join(root, backingDir, fmt.Sprint("probe-", i%probeFileCount))
}

// ProbeFile returns the path of a durable file with which a disk fault can be verified. The file is on the node's own
// file system, but the node cannot see it. Overwriting it and calling fdatasync makes nothing else durable. There are
// only a few such files, so the paths repeat as i grows.
func (n *Node) ProbeFile(i int) string { return probeFilePath(n.Root(), i) }

// mountLoop mounts a loop device's file system below a node's root. It binds the file system's data directory, which
// the node's user owns, to /data.
func mountLoop(dev *dm.Loop, root string, uid int) error {
	at := filepath.Join(root, backingDir)
	if err := unix.Mount(dev.Source(), at, "ext4", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOATIME, ""); err != nil {
		return fmt.Errorf("mount an ext4 at %s: %w", at, err)
	}
	data := filepath.Join(at, "data")
	errs := []error{os.MkdirAll(data, 0o700), os.Lchown(data, uid, uid)}
	for i := range probeFileCount {
		// The stat also loads the inode. If the inode were loaded later, its first fdatasync would commit the journal.
		if _, err := os.Stat(probeFilePath(root, i)); err != nil {
			errs = append(errs, os.WriteFile(probeFilePath(root, i), make([]byte, ProbeFileBytes), 0o600))
		}
	}
	return errors.Join(append(errs, syncLoopFS(root), mount.Bind(data, filepath.Join(root, "data")))...)
}

// syncLoopFS syncs the file system on the node's loop device.
func syncLoopFS(root string) error {
	dir, err := os.Open(filepath.Join(root, backingDir))
	if err != nil {
		return err
	}
	defer dir.Close()
	return os.NewSyscallError("syncfs", unix.Syncfs(int(dir.Fd())))
}

// Constants of the shutdown ioctl of ext4 and XFS.
const (
	shutdownIoctl      = 0x8004587d // FS_IOC_SHUTDOWN
	shutdownNoLogFlush = 2          // discard the journal entries that are not yet on the device
)

// shutdownLoopFS simulates a power loss of the node's ext4: it discards everything that has not reached the device, and
// mounts the file system again.
func shutdownLoopFS(dev *dm.Loop, uid int) error {
	dir, err := os.Open(backingDir)
	if err != nil {
		return err
	}
	how := uint32(shutdownNoLogFlush)
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, dir.Fd(), shutdownIoctl, uintptr(unsafe.Pointer(&how)))
	dir.Close()
	if errno != 0 {
		return fmt.Errorf("shut the file system down: %w", errno)
	}
	// Processes with open files now get errors and should close them. Retry the unmount until they have.
	for _, at := range []string{"/data", backingDir} {
		for began := time.Now(); ; <-time.After(5 * time.Millisecond) {
			err := unix.Unmount(at, 0)
			if err == nil {
				break
			}
			if !errors.Is(err, unix.EBUSY) || time.Since(began) > 3*time.Second {
				return fmt.Errorf("unmount the file system that was shut down: %w", err)
			}
		}
	}
	return mountLoop(dev, "/", uid)
}

// ShutdownDisk drops what the node's ext4 has not written to its device, as a power loss does, and remounts it. The
// target must be stopped. It returns [errors.ErrUnsupported] without [Config.Loop].
func (n *Node) ShutdownDisk(ctx context.Context) error {
	if !n.sandbox.cluster.cfg.Loop {
		return fmt.Errorf("shut down the disk of %s: it is not on a loop device: %w", n.name, errors.ErrUnsupported)
	}
	n.sandbox.remountCounter.Add(1)
	defer n.sandbox.remountCounter.Add(1)
	return n.sendRequest(ctx, "shut down the disk", request{Verb: verbShutdownDisk})
}

// OwnDisk reports whether the node has its own file system; see [Config.Loop].
func (n *Node) OwnDisk() bool { return n.sandbox.cluster.cfg.Loop }
