package disk

import (
	"context"
	"fmt"
	"os"
	"strings"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/sys/proc"
)

// A mountMeter is the meter of a fault of a disk, which no longer is that of the
// node once something else is mounted there.
type mountMeter struct {
	fault.Meter
	nodes []*cluster.Node
	was   map[string]mounted // of Undone, by node: what was there when it was called first
}

// A mounted is what is on top at a node's data, and by which of its own mounts.
type mounted struct {
	what string
	own  int64 // [cluster.Node.Remounts]
}

// Undone asks the kernel what is mounted where the nodes have their data. It
// must not ask the file system itself, which may hang.
func (m *mountMeter) Undone(ctx context.Context, d fault.Dose) string {
	if m.was == nil {
		m.was = map[string]mounted{}
	}
	for _, n := range m.nodes {
		if st, err := proc.ReadStat(n.InitPid()); err == nil && (st.State == 'T' || st.State == 't') {
			return fmt.Sprintf("process %d, which serves %s's disk, is stopped", n.InitPid(), n.Name())
		}
		own := n.Remounts()
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/mountinfo", n.InitPid()))
		if err != nil || own%2 == 1 || own != n.Remounts() { // a power loss is under way
			continue
		}
		what, below := mountedAt("/data", string(b))
		if below != "" { // since before the fault, perhaps: nothing of ours is there
			return fmt.Sprintf("part of %s's data is on another mount: %s", n.Name(), below)
		}
		now := mounted{what, own}
		if was, ok := m.was[n.Name()]; !ok || own != was.own {
			m.was[n.Name()] = now
		} else if now != was {
			return fmt.Sprintf("the mount of %s's data changed to %s from %s", n.Name(), now.what, was.what)
		}
	}
	if m, ok := m.Meter.(fault.UndoDetector); ok {
		return m.Undone(ctx, d)
	}
	return ""
}

// Fires tells the meter within, see [fault.Firing].
func (m *mountMeter) Fires() {
	if m, ok := m.Meter.(fault.Firing); ok {
		m.Fires()
	}
}

// mountedAt says by type and device what is on top at a place, as
// /proc/PID/mountinfo has it: the last of those that are there; and what is
// mounted last below it, "" for nothing.
func mountedAt(place, mountinfo string) (top, below string) {
	top = "no mount"
	for line := range strings.Lines(mountinfo) {
		f, rest, ok := strings.Cut(line, " - ")
		fields := strings.Fields(f)
		if !ok || len(fields) < 5 {
			continue
		}
		kind, _, _ := strings.Cut(rest, " ")
		switch at := fields[4]; {
		case at == place:
			top = kind + " " + fields[2]
		case strings.HasPrefix(at, place+"/"):
			below = fmt.Sprintf("%s %s at %s", kind, fields[2], at)
		}
	}
	return top, below
}

func (m *mountMeter) About() fault.Meter { return m.Meter }
