package disk

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/sys/mount"
	"brownout/internal/sys/proc"
)

// A mountMeter wraps the meter of a disk fault. It detects that something else was mounted over the node's data, which
// puts the data out of the fault's reach.
type mountMeter struct {
	fault.Meter
	nodes       []*cluster.Node
	knownMounts map[string]mountState // maps each node to the mount that Undone saw first, or first after a remount
}

// withMountCheck wraps each meter of a constructor in a mountMeter.
func withMountCheck(newMeter meterConstructor) meterConstructor {
	return func(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
		m, err := newMeter(b, site, d)
		if err != nil {
			return nil, err
		}
		nodes, err := b.Nodes(site.Nodes)
		return &mountMeter{Meter: m, nodes: nodes}, err
	}
}

// A mountState is the topmost mount at a node's data directory, and the node's remount count at that time.
type mountState struct {
	mount    string
	remounts int64 // the value of [cluster.Node.Remounts]
}

// Undone returns a reason if the mount at a node's data directory has changed. It reads the kernel's mount table,
// because a call into the file system itself may hang.
func (m *mountMeter) Undone(ctx context.Context, d fault.Dose) string {
	if m.knownMounts == nil {
		m.knownMounts = map[string]mountState{}
	}
	for _, n := range m.nodes {
		if st, err := proc.ReadStat(n.InitPid()); err == nil && (st.State == 'T' || st.State == 't') {
			return fmt.Sprintf("process %d, which serves %s's disk, is stopped", n.InitPid(), n.Name())
		}
		remounts := n.Remounts()
		table, err := mount.ReadTable(strconv.Itoa(n.InitPid()))
		// skip the node while a power loss is remounting its disk
		if err != nil || remounts%2 == 1 || remounts != n.Remounts() {
			continue
		}
		top, below := findMountsAt("/data", table)
		if below != "" { // a mount inside the data directory may predate the fault, but the fault cannot reach it
			return fmt.Sprintf("part of %s's data is on another mount: %s", n.Name(), below)
		}
		now := mountState{top, remounts}
		if was, ok := m.knownMounts[n.Name()]; !ok || remounts != was.remounts {
			m.knownMounts[n.Name()] = now
		} else if now != was {
			return fmt.Sprintf("the mount of %s's data changed to %s from %s", n.Name(), now.mount, was.mount)
		}
	}
	if m, ok := m.Meter.(fault.UndoDetector); ok {
		return m.Undone(ctx, d)
	}
	return ""
}

// Fires forwards the call to the wrapped meter; see [fault.PreInjectionHook].
func (m *mountMeter) Fires() {
	if m, ok := m.Meter.(fault.PreInjectionHook); ok {
		m.Fires()
	}
}

// findMountsAt searches a mount table. top is the type and device of the last mount at dir, which hides the earlier
// ones. below describes the last mount in a subdirectory of dir, or is "" if there is none.
func findMountsAt(dir string, table []*mount.Entry) (top, below string) {
	top = "no mount"
	for _, m := range table {
		device := fmt.Sprintf("%s %d:%d", m.FSType, m.Major, m.Minor)
		switch {
		case m.Mountpoint == dir:
			top = device
		case strings.HasPrefix(m.Mountpoint, dir+"/"):
			below = device + " at " + m.Mountpoint
		}
	}
	return top, below
}

// About returns the wrapped meter.
func (m *mountMeter) About() fault.Meter { return m.Meter }
