package sandbox

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/dm"
	"brownout/internal/sys/mount"
)

// mountBlockDevice mounts the device's file system at dir in the current mount namespace, and removes its lost+found.
func mountBlockDevice(device, dir string) error {
	if err := unix.Mount(device, dir, "ext4", unix.MS_NOSUID|unix.MS_NODEV, ""); err != nil {
		return fmt.Errorf("mount %s: %w", device, err)
	}
	return os.Remove(filepath.Join(dir, "lost+found"))
}

// With [cluster.Config.Loop], each node has its own ext4 in an image file on a loop device. The kernel detaches the
// device when its last users, the sandbox's init and its mount, are gone.
const (
	LoopImageFile  = "disk.img"
	LoopImageBytes = 1 << 30 // size of LoopImageFile, which is sparse
)

// Creating a file durably commits ext4's journal, and with it all of the node's unsynced directory entries. The files
// that brownout syncs to verify a disk fault are therefore created before the node starts, next to its data directory.
const (
	probeFileCount = 32
	// ProbeFileBytes is the size of a [cluster.Node.ProbeFile].
	ProbeFileBytes = 64 << 10
)

func ProbeFilePath(root string, i int) string {
	return filepath.Join(root, backingDir, fmt.Sprint("probe-", i%probeFileCount))
}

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
		if _, err := os.Stat(ProbeFilePath(root, i)); err != nil {
			errs = append(errs, os.WriteFile(ProbeFilePath(root, i), make([]byte, ProbeFileBytes), 0o600))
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
