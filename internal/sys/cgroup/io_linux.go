package cgroup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/proc"
	"brownout/internal/sys/unsupported"
)

// An IOLimit holds a group's I/O limits on one block device, in bytes and operations per second. A value of 0 means no
// limit.
//
// The limits cover direct I/O and the writeback that the group's own fsyncs cause. On v1, they do not cover writeback
// by kernel threads, including journal commits. On v2 they do, if the file system supports that (ext4, btrfs, xfs).
type IOLimit struct{ ReadBytes, WriteBytes, ReadOps, WriteOps int64 }

// The v1 file names and v2 io.max keys of an IOLimit's values, in the order of its fields.
var (
	throttleFiles = [4]string{"read_bps", "write_bps", "read_iops", "write_iops"}
	ioMaxKeys     = [4]string{"rbps", "wbps", "riops", "wiops"}
)

func (i IOLimit) values() [4]int64 {
	return [4]int64{i.ReadBytes, i.WriteBytes, i.ReadOps, i.WriteOps}
}

// SetIOLimit replaces the limits of a device ([unix.Stat_t].Rdev) and reads them back. The error matches
// [errors.ErrUnsupported] if the controller is missing.
func (g *Group) SetIOLimit(dev uint64, l IOLimit) error {
	defer g.beginChange()()
	dir, version, err := g.ioDir()
	if err != nil {
		return err
	}
	name := deviceName(dev)
	if version == 2 {
		words := []string{name}
		for i, v := range l.values() {
			value := "max"
			if v > 0 {
				value = strconv.FormatInt(v, 10)
			}
			words = append(words, ioMaxKeys[i]+"="+value)
		}
		err = write(filepath.Join(dir, "io.max"), strings.Join(words, " "))
	} else {
		for i, v := range l.values() {
			if err = write(throttleFile(dir, i), fmt.Sprintf("%s %d", name, v)); err != nil { // 0 removes the limit
				break
			}
		}
	}
	if err != nil {
		return fmt.Errorf("limit I/O of group %s on device %s: %w", g.name, name, err)
	}
	if got, err := g.IOLimit(dev); err != nil || got != l {
		return errors.Join(err,
			fmt.Errorf("limit I/O of group %s on device %s: read back %+v, requested %+v", g.name, name, got, l))
	}
	return nil
}

// ioWeightFiles are the files of the I/O cost controller and of the BFQ scheduler. Each has the default weight 100.
var ioWeightFiles = []string{"io.weight", "io.bfq.weight", "blkio.bfq.weight"}

// MultiplyIOWeight sets the group's share of the disks to a multiple, at most 10, of the default. It does nothing if
// the kernel has no I/O weights. They affect only disks that use BFQ or the I/O cost controller.
func (g *Group) MultiplyIOWeight(factor int) error {
	defer g.beginChange()()
	weight := strconv.Itoa(100 * factor)
	for _, dir := range g.Paths() {
		for _, name := range ioWeightFiles {
			file := filepath.Join(dir, name)
			if _, err := os.Stat(file); err != nil {
				continue
			}
			if err := write(file, weight); err != nil {
				return fmt.Errorf("set I/O weight of group %s: %w", g.name, err)
			}
			if got, _ := proc.ReadFile(file); !slices.Contains(strings.Fields(string(got)), weight) {
				return fmt.Errorf("set I/O weight of group %s to %s: read back %q", g.name, weight, got)
			}
		}
	}
	return nil
}

// clearIOLimits removes the I/O limits of all devices in one cgroup directory, if it has any.
func clearIOLimits(dir string) {
	clearLimit := func(file, value string) {
		b, _ := proc.ReadFile(file)
		for line := range strings.Lines(string(b)) {
			if f := strings.Fields(line); len(f) > 1 {
				_ = write(file, f[0]+" "+value)
			}
		}
	}
	for i := range throttleFiles {
		clearLimit(throttleFile(dir, i), "0")
	}
	none := make([]string, len(ioMaxKeys))
	for i, key := range ioMaxKeys {
		none[i] = key + "=max"
	}
	clearLimit(filepath.Join(dir, "io.max"), strings.Join(none, " "))
}

// IOLimit reads the limits of a device.
func (g *Group) IOLimit(dev uint64) (IOLimit, error) {
	dir, version, err := g.ioDir()
	if err != nil {
		return IOLimit{}, err
	}
	var v [4]int64
	if version == 2 {
		b, err := proc.ReadFile(filepath.Join(dir, "io.max"))
		if err != nil {
			return IOLimit{}, fmt.Errorf("read io.max of group %s: %w", g.name, err)
		}
		for i, key := range ioMaxKeys {
			if v[i], err = parseIOMax(string(b), deviceName(dev), key); err != nil {
				return IOLimit{}, err
			}
		}
	} else {
		for i := range throttleFiles {
			b, err := proc.ReadFile(throttleFile(dir, i))
			if err != nil {
				return IOLimit{}, fmt.Errorf("read limits of group %s: %w", g.name, err)
			}
			if v[i], err = parseThrottleLimit(string(b), deviceName(dev)); err != nil {
				return IOLimit{}, err
			}
		}
	}
	return IOLimit{v[0], v[1], v[2], v[3]}, nil
}

// An IOAccount holds the paths of a group's block I/O accounting files. v1 counts a request when it is submitted, and
// v2 when it is dispatched to the device.
type IOAccount struct {
	Ops, Bytes string // paths of the files that count operations and bytes; the same file on v2
}

// IOAccount returns the paths of the files that hold the group's block I/O counters.
func (g *Group) IOAccount() (IOAccount, error) {
	dir, version, err := g.ioDir()
	if err != nil {
		return IOAccount{}, err
	}
	if version == 2 {
		file := filepath.Join(dir, "io.stat")
		return IOAccount{Ops: file, Bytes: file}, nil
	}
	return IOAccount{
		filepath.Join(dir, "blkio.throttle.io_serviced"),
		filepath.Join(dir, "blkio.throttle.io_service_bytes"),
	}, nil
}

// ParseIOCounter returns one counter of a device from the text of an [IOAccount] file, or 0 if the device is not
// listed. v1Label is the counter's name on v1 (Read or Write), and v2Key is its name on v2 (rios, wbytes, ...).
func ParseIOCounter(text string, dev uint64, v1Label, v2Key string) (int64, error) {
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < 2 || fields[0] != deviceName(dev) {
			continue
		}
		if fields[1] == v1Label && len(fields) == 3 {
			return strconv.ParseInt(fields[2], 10, 64)
		}
		for _, f := range fields[1:] {
			if k, v, _ := strings.Cut(f, "="); k == v2Key {
				return strconv.ParseInt(v, 10, 64)
			}
		}
	}
	return 0, nil
}

// parseIOMax returns the value of one key for a device in io.max, whose lines look like "7:0 rbps=max wbps=1048576 …".
// It returns 0 if there is no limit.
func parseIOMax(text, device, key string) (int64, error) {
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) == 0 || fields[0] != device {
			continue
		}
		for _, f := range fields[1:] {
			if k, v, _ := strings.Cut(f, "="); k == key && v != "max" {
				return strconv.ParseInt(v, 10, 64)
			}
		}
	}
	return 0, nil
}

// parseThrottleLimit returns a device's limit in a blkio.throttle file, whose lines look like "7:0 1048576". It returns
// 0 if the device is not listed.
func parseThrottleLimit(text, device string) (int64, error) {
	for line := range strings.Lines(text) {
		if f := strings.Fields(line); len(f) == 2 && f[0] == device {
			return strconv.ParseInt(f[1], 10, 64)
		}
	}
	return 0, nil
}

// ioDir returns the group's directory for the I/O controller, and checks that the kernel supports I/O throttling.
func (g *Group) ioDir() (dir string, version int, err error) {
	dir, version, err = g.Dir("io")
	if err != nil {
		return "", 0, err
	}
	file := filepath.Join(dir, "io.max")
	config := "CONFIG_BLK_DEV_THROTTLING"
	if version == 1 {
		file = throttleFile(dir, 0)
	}
	if _, err := os.Stat(file); err != nil {
		return "", 0, &unsupported.Error{What: "block I/O limits", Why: err.Error(), Cure: "a kernel with " + config}
	}
	return dir, version, nil
}

func throttleFile(dir string, i int) string {
	return filepath.Join(dir, "blkio.throttle."+throttleFiles[i]+"_device")
}

func deviceName(dev uint64) string { return fmt.Sprintf("%d:%d", unix.Major(dev), unix.Minor(dev)) }
