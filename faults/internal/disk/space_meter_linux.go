package disk

import (
	"context"
	"fmt"
	"math"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/run"
)

// maxProbeFillBytes is the most free space that a probe uses up by appending. With more free space, a spaceMeter
// verifies the fault and leaves the space to the store.
const probeFills = 32 << 10

// A spaceMeter verifies a nearly full disk by the free space that statfs reports, as a store's disk alarm reads it.
type spaceMeter struct {
	nodes []*cluster.Node
	free  int64 // requested free space in bytes
	base  int64 // the lowest free space of any node at baseline
}

// freeSpaceRange returns the lowest and the highest free space of the nodes, in bytes.
func (m *spaceMeter) available() (least, most int64, err error) {
	least = math.MaxInt64
	for _, n := range m.nodes {
		var st unix.Statfs_t
		if err := unix.Statfs(n.Data(), &st); err != nil {
			return 0, 0, fmt.Errorf("read the free space of %s: %w", n.Name(), err)
		}
		free := int64(st.Bavail) * int64(st.Bsize)
		least = min(least, free)
		most = max(most, free)
	}
	return least, most, nil
}

func (m *spaceMeter) Baseline(context.Context) (_ fault.Reading, err error) {
	m.base, _, err = m.available()
	return fault.Reading{Values: map[string]any{"free_bytes": m.base}}, err
}

// Measure accepts less than the requested space, since the store goes on writing.
func (m *spaceMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	_, most, err := m.available()
	<-ctx.Done()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	var found fault.Findings
	switch {
	case m.base <= m.free:
		found.NoEffect(run.NotReached, "only %s were free before the fault", megabytes(m.base))
	case most > m.free:
		found.Wrong("more space is free than requested")
	}
	summary := fmt.Sprintf("statfs reports %s free (requested %s); baseline %s", megabytes(most),
		megabytes(m.free), megabytes(m.base))
	return found.Answer(map[string]any{"free_bytes": most, "n": len(m.nodes)}, summary)
}

func (m *spaceMeter) Healed(context.Context) (fault.Reading, fault.Answer, error) {
	least, _, err := m.available()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	values := map[string]any{"free_bytes": least}
	if least <= m.free && m.base > m.free {
		return fault.No(values, "only %s are free", megabytes(least))
	}
	return fault.Yes(values, "%s are free", megabytes(least))
}

func (*spaceMeter) Close() error { return nil }

func megabytes(n int64) string { return fmt.Sprintf("%.1f MB", float64(n)/1e6) }
