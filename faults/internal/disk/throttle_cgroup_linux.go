package disk

import (
	"fmt"
	"math"
	"os"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/faultfs"
	"brownout/internal/sys/cgroup"
)

// A throttledDisk is a node's block device, with one of the four I/O limits that the node's cgroup can have on it.
type throttledDisk struct {
	node   *cluster.Node
	device uint64
	op     faultfs.Op
	unit   string
	probe  *remoteProbe

	mu          sync.Mutex
	probeLimit  cgroup.IOLimit
	phaseEndsBy time.Time
}

// readLimit returns the limit that the kernel reports for the node, which is infinite if there is none.
func (t *throttledDisk) readLimit() (float64, error) {
	l, err := t.node.Group().IOLimit(t.device)
	bytes, ops := l.WriteBytes, l.WriteOps
	if t.op == faultfs.Read {
		bytes, ops = l.ReadBytes, l.ReadOps
	}

	limit := ops
	if t.unit == "bytes" {
		limit = bytes
	}
	if limit == 0 {
		return math.Inf(1), err
	}
	return float64(limit), err
}

// readCounter returns the kernel's count of the node's bytes or operations.
func (t *throttledDisk) readCounter() (int64, error) {
	files, err := t.node.Group().IOAccount()
	if err != nil {
		return 0, err
	}

	v1Label, v2Prefix := "Write", "w"
	if t.op == faultfs.Read {
		v1Label, v2Prefix = "Read", "r"
	}
	file, v2Key := files.Ops, v2Prefix+"ios"
	if t.unit == "bytes" {
		file, v2Key = files.Bytes, v2Prefix+"bytes"
	}

	text, err := os.ReadFile(file)
	if err != nil {
		return 0, fmt.Errorf("read the I/O counters of %s: %w", t.node.Name(), err)
	}
	return cgroup.ParseIOCounter(string(text), t.device, v1Label, v2Key)
}

// startProbe copies the limits that the kernel reports for the node to the probe's cgroup, and starts a busy phase. It
// does nothing while a throttled phase with these limits may still be running.
func (t *throttledDisk) startProbe() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	limit, err := t.node.Group().IOLimit(t.device)
	if err != nil {
		return err
	}

	if limit != t.probeLimit {
		if err := t.probe.group.SetIOLimit(t.device, limit); err != nil {
			return err
		}
		t.probeLimit = limit
	} else if limit != (cgroup.IOLimit{}) && time.Now().Before(t.phaseEndsBy) {
		return nil
	}

	t.phaseEndsBy = time.Now().Add(t.probe.phase.maxDuration)
	return t.probe.helper.Begin()
}
