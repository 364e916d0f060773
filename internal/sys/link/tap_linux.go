package link

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/netns"
	"brownout/internal/sys/unsupported"
)

const tunPath = "/dev/net/tun"

// CreateTap creates a TAP device inside ns and returns its file. Each frame starts with a 10-byte
// virtio-net header in native byte order. As that header indicates, the kernel may deliver unfinished checksums and
// whole TCP super-packets (and UDP ones, since Linux 6.2). The device lives as long as ns. Frames sent to it are
// dropped while it has no reader.
//
// The file is blocking, which keeps it out of Go's network poller. Otherwise every frame would wake this process, even
// if another process reads the frames.
//
// The error matches [errors.ErrUnsupported] if the host has no TUN driver.
func CreateTap(ns *os.File, name string) (*os.File, error) {
	var file *os.File
	err := netns.Do(ns, func() error {
		fd, err := openTun()
		if err != nil {
			return err
		}
		if err := makeTap(fd, name); err != nil {
			unix.Close(fd)
			return fmt.Errorf("make TAP %s: %w", name, err)
		}
		file = os.NewFile(uintptr(fd), tunPath)
		return nil
	})
	return file, err
}

// ProbeTap returns an error that matches [errors.ErrUnsupported] if the host cannot create a TAP device. It does not
// create a device.
func ProbeTap() error {
	fd, err := openTun()
	if err == nil {
		unix.Close(fd)
	}
	return err
}

// openTun opens the TUN device as a raw file descriptor, not through [os.Open], which would add it to the poller.
func openTun() (int, error) {
	fd, err := unix.Open(tunPath, unix.O_RDWR|unix.O_CLOEXEC, 0)
	switch {
	case err == nil:
		return fd, nil
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, unix.ENXIO), errors.Is(err, unix.ENODEV):
		return -1, &unsupported.Error{
			What: "TAP device", Why: tunPath + ": " + err.Error(),
			Cure: "modprobe tun; in a container also --device " + tunPath,
		}
	case errors.Is(err, fs.ErrPermission):
		return -1, &unsupported.Error{
			What: "TAP device", Why: tunPath + ": " + err.Error(),
			Cure: "run as root; in a container add --device " + tunPath + " --cap-add NET_ADMIN",
		}
	default:
		return -1, fmt.Errorf("open %s: %w", tunPath, err)
	}
}

func makeTap(fd int, name string) error {
	ifr, err := unix.NewIfreq(name)
	if err != nil {
		return err
	}
	ifr.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, ifr); err != nil {
		return fmt.Errorf("TUNSETIFF: %w", err)
	}
	// Make the device persistent, so that closing the file does not wait about 20 ms for its destruction. The device is
	// destroyed with the namespace.
	if err := unix.IoctlSetInt(fd, unix.TUNSETPERSIST, 1); err != nil {
		return fmt.Errorf("TUNSETPERSIST: %w", err)
	}
	const (
		tcp = unix.TUN_F_CSUM | unix.TUN_F_TSO4 | unix.TUN_F_TSO6 | unix.TUN_F_TSO_ECN
		udp = unix.TUN_F_USO4 | unix.TUN_F_USO6
	)
	// Without an offload, the kernel splits super-packets itself, which is correct but slower.
	for _, offload := range []int{tcp | udp, tcp} {
		if err = unix.IoctlSetInt(fd, unix.TUNSETOFFLOAD, offload); err == nil {
			return nil
		}
	}
	return fmt.Errorf("TUNSETOFFLOAD: %w", err)
}
