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
const maxProbeFillBytes = 32 << 10

// A spaceMeter verifies a nearly full disk by the free space that statfs reports, as a store's disk alarm reads it.
type spaceMeter struct {
	nodes              []*cluster.Node
	requestedFreeBytes int64 // the requested free space in bytes
	baselineFreeBytes  int64 // the lowest free space of any node at baseline
}

// freeSpaceRange returns the lowest and the highest free space of the nodes, in bytes.
func (m *spaceMeter) freeSpaceRange() (minFree, maxFree int64, err error) {
	minFree = math.MaxInt64
	for _, n := range m.nodes {
		var st unix.Statfs_t
		if err := unix.Statfs(n.Data(), &st); err != nil {
			return 0, 0, fmt.Errorf("read the free space of %s: %w", n.Name(), err)
		}
		free := int64(st.Bavail) * int64(st.Bsize)
		minFree = min(minFree, free)
		maxFree = max(maxFree, free)
	}
	return minFree, maxFree, nil
}

func (m *spaceMeter) Baseline(context.Context) (_ fault.Reading, err error) {
	m.baselineFreeBytes, _, err = m.freeSpaceRange()
	return fault.Reading{Values: map[string]any{"free_bytes": m.baselineFreeBytes}}, err
}

// Measure checks that no node has more than the requested free space. It accepts less, since the store goes on writing.
func (m *spaceMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	_, maxFree, err := m.freeSpaceRange()
	<-ctx.Done()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	var found fault.Findings
	switch {
	case m.baselineFreeBytes <= m.requestedFreeBytes:
		found.NoEffect(run.CauseLimitNotReached, "only %s were free before the fault",
			formatMegabytes(m.baselineFreeBytes))
	case maxFree > m.requestedFreeBytes:
		found.Mismatch("more space is free than requested")
	}
	summary := fmt.Sprintf("statfs reports %s free (requested %s); baseline %s", formatMegabytes(maxFree),
		formatMegabytes(m.requestedFreeBytes), formatMegabytes(m.baselineFreeBytes))
	return found.Answer(map[string]any{"free_bytes": maxFree, "n": len(m.nodes)}, summary)
}

func (m *spaceMeter) Healed(context.Context) (fault.Reading, fault.Answer, error) {
	minFree, _, err := m.freeSpaceRange()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	values := map[string]any{"free_bytes": minFree}
	if minFree <= m.requestedFreeBytes && m.baselineFreeBytes > m.requestedFreeBytes {
		return fault.AnswerNo(values, "only %s are free", formatMegabytes(minFree))
	}
	return fault.AnswerYes(values, "%s are free", formatMegabytes(minFree))
}

func (*spaceMeter) Close() error { return nil }

func formatMegabytes(n int64) string { return fmt.Sprintf("%.1f MB", float64(n)/1e6) }
