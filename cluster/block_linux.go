package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/sys/dm"
	"brownout/internal/sys/unsupported"
	"brownout/internal/undo"
)

// A blockDevice is the device-mapper device that holds a node's data on ext4. It is backed by a file in the node's
// directory, and its table can be replaced while it is mounted. The kernel removes it when its last user, the mount in
// the node's sandbox, is gone.
type blockDevice struct {
	dev      dm.Device
	loopPath string // path of the loop device that backs dev
}

const (
	blockImageFile    = "bo-disk.img"
	blockImageBytes   = 256 << 20 // size of the file that backs a block device; the file is sparse
	blockImageSectors = blockImageBytes / 512
)

// A BlockFault is a fault of a node's block device. The zero value is a healthy device.
type BlockFault struct {
	Read, Flush time.Duration // latency added to each read and each cache flush; whole milliseconds
	FailWrites  bool          // fail every write and flush; overrides the delays
}

// ProbeBlock returns an error unless the host can give nodes block devices that use the given device-mapper targets,
// such as "delay" or "flakey".
func ProbeBlock(targets ...string) error {
	if err := dm.Probe(append(targets, "linear")...); err != nil {
		return err
	}
	_, err := findMkfs()
	return err
}

// findMkfs returns the path of mkfs.ext4, or an unsupported error if it is not installed.
func findMkfs() (string, error) {
	for _, name := range []string{"mkfs.ext4", "/usr/sbin/mkfs.ext4", "/sbin/mkfs.ext4"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", &unsupported.Error{
		What: "block devices of nodes", Why: "mkfs.ext4 is not installed",
		Cure: "install e2fsprogs",
	}
}

// makeExt4 creates a sparse file that holds an ext4 file system.
func makeExt4(ctx context.Context, file string, size int64, options ...string) error {
	program, err := findMkfs()
	if err != nil {
		return err
	}
	f, err := os.OpenFile(file, os.O_CREATE|os.O_RDWR|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Truncate(size), f.Close()); err != nil {
		return err
	}
	if out,
		err := exec.CommandContext(ctx, program, append(options, "-q", "-F", file)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", program, file, err, strings.TrimSpace(string(out)))
	}
	return nil
}

// makeBlockDevice creates the node's block device, with a file system whose root directory belongs to uid.
func (c *Cluster) makeBlockDevice(ctx context.Context, n *Node, uid int) error {
	file := filepath.Join(n.dir, blockImageFile)
	journal := "has_journal"
	if c.cfg.Block == BlockBare {
		journal = "^has_journal"
	}
	extended := fmt.Sprintf("root_owner=%d:%d,lazy_itable_init=1", uid, uid)
	if err := makeExt4(ctx, file, blockImageBytes, "-O", journal, "-E", extended); err != nil {
		return err
	}
	loop, err := dm.AttachLoop(file)
	if err != nil {
		return err
	}
	defer loop.Close() // the device mapper keeps the loop device open
	b := &blockDevice{loopPath: loop.Path()}
	name := c.owner.String() + "-" + n.name
	record := undo.Record{Kind: undo.KindDeviceMapper, Name: name, Run: c.owner.String()}
	err = c.cfg.Journal.Do(record, func() error {
		b.dev, err = dm.Create(name, b.table(BlockFault{}))
		return err
	})
	if err == nil {
		n.sandbox.blockDevice = b
	}
	return err
}

// table returns the device-mapper table that implements f.
func (b *blockDevice) table(f BlockFault) dm.Table {
	t := dm.Table{Sectors: blockImageSectors, Target: "linear", Args: b.loopPath + " 0"}
	switch {
	case f.FailWrites: // dm-flakey with an up interval of 0 s and a down interval of 3600 s always fails
		t.Target = "flakey"
		t.Args = b.loopPath + " 0 0 3600 1 error_writes"
	case f.Read > 0 || f.Flush > 0:
		t.Target = "delay"
		t.Args = fmt.Sprintf("%[1]s 0 %[2]d %[1]s 0 0 %[1]s 0 %[3]d", b.loopPath, f.Read.Milliseconds(),
			f.Flush.Milliseconds())
	}
	return t
}

var errNoBlockDevice = &unsupported.Error{
	What: "block device faults", Why: "the nodes' data is on the host's file system, not on block devices",
	Cure: "omit provider, or set it in timeline.faults, so that the nodes get block devices",
}

// SetBlock replaces the active fault of the node's block device and verifies it; the zero BlockFault heals. It returns
// [errors.ErrUnsupported] without [Config.Block].
func (n *Node) SetBlock(f BlockFault) error {
	if n.sandbox.blockDevice == nil {
		return fmt.Errorf("%s: %w", n.name, errNoBlockDevice)
	}
	t := n.sandbox.blockDevice.table(f)
	if err := n.sandbox.blockDevice.dev.Load(t); err != nil {
		return err
	}
	got, err := n.sandbox.blockDevice.dev.Table()
	if err == nil && (got.Target != t.Target || got.Sectors != t.Sectors) {
		err = fmt.Errorf("set block device of %s: read back: %s, not %s", n.name, got.Target, t.Target)
	}
	return err
}

// BlockTarget returns the device-mapper target of the node's block device, or "" if it has none.
func (n *Node) BlockTarget() (string, error) {
	if n.sandbox.blockDevice == nil {
		return "", nil
	}
	t, err := n.sandbox.blockDevice.dev.Table()
	return t.Target, err
}

// Block returns the kind of file system on the node's block device, [BlockExt4] or [BlockBare]. It returns "" if the
// node has no block device.
func (n *Node) Block() string {
	if n.sandbox.blockDevice == nil {
		return ""
	}
	return n.sandbox.cluster.cfg.Block
}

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

// ProbeFile returns the path of a durable file with which a disk fault can be verified. The file is on the node's own
// file system, but the node cannot see it. Overwriting it and calling fdatasync makes nothing else durable. There are
// only a few such files, so the paths repeat as i grows.
func (n *Node) ProbeFile(i int) string { return sandbox.ProbeFilePath(n.Root(), i) }

// ShutdownDisk drops what the node's ext4 has not written to its device, as a power loss does, and remounts it. The
// target must be stopped. It returns [errors.ErrUnsupported] without [Config.Loop].
func (n *Node) ShutdownDisk(ctx context.Context) error {
	if !n.sandbox.cluster.cfg.Loop {
		return fmt.Errorf("shut down the disk of %s: it is not on a loop device: %w", n.name, errors.ErrUnsupported)
	}
	n.sandbox.remountCounter.Add(1)
	defer n.sandbox.remountCounter.Add(1)
	return n.sendRequest(ctx, "shut down the disk", sandbox.Request{Verb: sandbox.VerbShutdownDisk})
}

// OwnDisk reports whether the node has its own file system; see [Config.Loop].
func (n *Node) OwnDisk() bool { return n.sandbox.cluster.cfg.Loop }
