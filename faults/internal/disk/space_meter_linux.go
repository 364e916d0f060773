package disk

import (
	"context"
	"fmt"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults/internal/fault"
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

// samples reads the free space of the nodes.
func (m *spaceMeter) samples() (spaceSamples, error) {
	s := spaceSamples{Requested: m.requestedFreeBytes, Baseline: m.baselineFreeBytes}
	for _, n := range m.nodes {
		var st unix.Statfs_t
		if err := unix.Statfs(n.Data(), &st); err != nil {
			return s, fmt.Errorf("read the free space of %s: %w", n.Name(), err)
		}
		s.Free = append(s.Free, int64(st.Bavail)*int64(st.Bsize))
	}
	return s, nil
}

func (m *spaceMeter) Baseline(context.Context) (fault.Reading, error) {
	s, err := m.samples()
	m.baselineFreeBytes = s.minFree()
	return fault.Reading{Values: map[string]any{"free_bytes": m.baselineFreeBytes}}, err
}

func (m *spaceMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	s, err := m.samples()
	<-ctx.Done()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.Judge(judgeSpace, s, d)
}

func (m *spaceMeter) Healed(context.Context) (fault.Reading, fault.Answer, error) {
	s, err := m.samples()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.JudgeHeal(judgeSpaceHeal, s)
}

func (*spaceMeter) Close() error { return nil }
