package dm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/unsupported"
)

// A Table is a device-mapper table with one target for all sectors.
type Table struct {
	Sectors uint64 // size in 512-byte sectors
	Target  string // target type: linear, delay or flakey
	Args    string
}

// A Device is a device-mapper device.
type Device struct {
	Name         string
	Major, Minor uint32
}

// Path returns the device node that the kernel creates.
func (d Device) Path() string { return fmt.Sprintf("/dev/dm-%d", d.Minor) }

// Commands, flags and sizes of include/uapi/linux/dm-ioctl.h.
const (
	cmdListDevices        = 2
	cmdCreate             = 3
	cmdRemove             = 4
	cmdSuspend            = 6
	cmdLoadTable          = 9
	cmdTableStatus        = 12
	cmdListTargetVersions = 13
	cmdGetTargetVersion   = 17 // gets the version of one target; requires Linux 5.4

	flagSuspend        = 1 << 1
	flagStatusTable    = 1 << 4
	flagBufferFull     = 1 << 8 // set by the kernel if the reply did not fit in the buffer
	flagSkipLockFS     = 1 << 10
	flagDeferredRemove = 1 << 17

	headerSize       = 312
	bufferSize       = 16 << 10
	ioctlRequestBase = 0xc138fd00 // _IOWR(0xfd, cmd, struct dm_ioctl)
)

var nativeEndian = binary.NativeEndian

const controlPath = "/dev/mapper/control"

// ioctl issues one device-mapper command and returns the reply's header and the data that follows it.
func ioctl(cmd uintptr, name string, flags uint32, payload []byte) (head, data []byte, err error) {
	if len(name) >= 128 || headerSize+len(payload) > bufferSize {
		return nil, nil, fmt.Errorf("name of %d bytes, table of %d: too long", len(name), len(payload))
	}
	fd, err := unix.Open(controlPath, unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("open %s: %w", controlPath, err)
	}
	defer unix.Close(fd)
	b := make([]byte, bufferSize)
	nativeEndian.PutUint32(b[0:], 4) // major version of the ioctl interface
	nativeEndian.PutUint32(b[12:], bufferSize)
	nativeEndian.PutUint32(b[16:], headerSize)
	if payload != nil {
		nativeEndian.PutUint32(b[20:], 1)
	}
	nativeEndian.PutUint32(b[28:], flags)
	copy(b[48:], name)
	copy(b[headerSize:], payload)
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), ioctlRequestBase|cmd,
		uintptr(unsafe.Pointer(&b[0]))); errno != 0 {
		return nil, nil, errno
	}
	if nativeEndian.Uint32(b[28:])&flagBufferFull != 0 {
		return nil, nil, fmt.Errorf("reply exceeds %d bytes", bufferSize)
	}
	start := min(nativeEndian.Uint32(b[16:]), bufferSize)
	return b[:headerSize], b[start:], nil
}

// Create creates a device and activates the table t on it.
func Create(name string, t Table) (Device, error) {
	head, _, err := ioctl(cmdCreate, name, 0, nil)
	if errors.Is(err, unix.EBUSY) {
		err = fs.ErrExist
	}
	if err != nil {
		return Device{}, fmt.Errorf("create dm device %s: %w", name, err)
	}
	dev := nativeEndian.Uint64(head[40:])
	d := Device{Name: name, Major: unix.Major(dev), Minor: unix.Minor(dev)}
	if err := d.Load(t); err != nil {
		return Device{}, errors.Join(err, d.Remove())
	}
	return d, nil
}

// Load replaces the device's table without losing I/O: a target that delays requests releases them first.
func (d Device) Load(t Table) error {
	const specSize = 40
	spec := make([]byte, (specSize+len(t.Args)+1+7)&^7)
	nativeEndian.PutUint64(spec[8:], t.Sectors)
	nativeEndian.PutUint32(spec[20:], uint32(len(spec)))
	copy(spec[24:40], t.Target)
	copy(spec[specSize:], t.Args)
	if _, _, err := ioctl(cmdLoadTable, d.Name, 0, spec); err != nil {
		return fmt.Errorf("load table %q of dm device %s: %w", t.Target+" "+t.Args, d.Name, err)
	}
	// Suspend without freezing the file system on top, which would flush all of its data first.
	if _, _, err := ioctl(cmdSuspend, d.Name, flagSuspend|flagSkipLockFS, nil); err != nil {
		return fmt.Errorf("suspend dm device %s: %w", d.Name, err)
	}
	if _, _, err := ioctl(cmdSuspend, d.Name, 0, nil); err != nil {
		return fmt.Errorf("resume dm device %s: %w", d.Name, err)
	}
	return nil
}

// Table reads the active table.
func (d Device) Table() (Table, error) {
	_, b, err := ioctl(cmdTableStatus, d.Name, flagStatusTable, nil)
	if err != nil {
		return Table{}, fmt.Errorf("read table of dm device %s: %w", d.Name, err)
	}
	const specSize = 40
	if len(b) < specSize {
		return Table{}, fmt.Errorf("read table of dm device %s: %d bytes", d.Name, len(b))
	}
	return Table{
		Sectors: nativeEndian.Uint64(b[8:]), Target: cString(b[24:40]),
		Args: strings.TrimSpace(cString(b[specSize:])),
	}, nil
}

// Remove removes the device once its last user has closed it. The error matches [os.ErrNotExist] if the device does not
// exist.
func (d Device) Remove() error {
	_, _, err := ioctl(cmdRemove, d.Name, flagDeferredRemove, nil)
	if errors.Is(err, unix.ENXIO) || errors.Is(err, unix.ENODEV) {
		err = os.ErrNotExist
	}
	if err != nil {
		return fmt.Errorf("remove dm device %s: %w", d.Name, err)
	}
	return nil
}

// List returns the names of all devices. The list is empty if the device mapper is unavailable.
func List() ([]string, error) {
	_, b, err := ioctl(cmdListDevices, "", 0, nil)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENODEV) || errors.Is(err, fs.ErrPermission) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list dm devices: %w", err)
	}
	const nameOffset = 12 // the name follows the device number and the offset of the next entry
	return parseNameList(b, 8, nameOffset), nil
}

// parseNameList returns the names in a list of variable-length entries. Each entry holds the distance to the next entry
// at nextOffset, and a NUL-terminated name at nameOffset.
func parseNameList(b []byte, nextOffset, nameOffset int) (names []string) {
	for len(b) > nameOffset {
		name := cString(b[nameOffset:])
		if name == "" {
			return names
		}
		names = append(names, name)
		next := int(nativeEndian.Uint32(b[nextOffset:]))
		if next <= 0 || next > len(b) {
			return names
		}
		b = b[next:]
	}
	return names
}

func cString(b []byte) string {
	if i := slices.Index(b, 0); i >= 0 {
		b = b[:i]
	}
	return string(b)
}

// Probe checks that the kernel supports the given device-mapper targets, such as "delay". If a target is missing, the
// error names it and matches [errors.ErrUnsupported].
func Probe(targets ...string) error {
	for _, t := range targets {
		_, _, _ = ioctl(cmdGetTargetVersion, t, 0, nil) // loads the target's module; the list below shows whether that worked
	}
	_, b, err := ioctl(cmdListTargetVersions, "", 0, nil)
	if err != nil {
		return &unsupported.Error{
			What: "device mapper", Why: err.Error(),
			Cure: "modprobe dm-mod (CONFIG_BLK_DEV_DM), as root",
		}
	}
	const nameOffset = 16 // the name follows the offset of the next entry and a three-part version
	have := parseNameList(b, 0, nameOffset)
	for _, t := range targets {
		if !slices.Contains(have, t) {
			return &unsupported.Error{
				What: "device mapper", Why: "the kernel has no target " + t,
				Cure: "install the kernel's module dm-" + t + " (CONFIG_DM_" + strings.ToUpper(t) + ")",
			}
		}
	}
	return nil
}
