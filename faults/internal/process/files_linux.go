package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
)

// Resources returns the limit of open files that a node has without a fault.
func Resources(n *cluster.Node) []fault.Resource {
	limit := n.Resources().Files
	if limit == 0 {
		return nil
	}
	return []fault.Resource{{Name: "files", Dose: fault.Dose{"limit": limit}, NewMeter: func() (fault.Meter, error) {
		return fileLimitMeter{n, limit}, nil
	}}}
}

// A fileLimitMeter reads the limit of open files that the kernel enforces on each process of a node. The limit belongs
// to a process, so a probe that opened files would verify only its own limit.
type fileLimitMeter struct {
	node  *cluster.Node
	limit int64
}

func (fileLimitMeter) Baseline(context.Context) (fault.Reading, error) { return fault.Reading{}, nil }

func (m fileLimitMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	s := m.sample()
	// A node without a readiness probe may still be running its launcher, which has yet to set the limit.
	for range maxLimitPolls {
		if (len(s.HardLimits) > 0 && !s.exceedsLimit()) || !clock.Sleep(ctx, limitPollInterval) {
			break
		}
		s = m.sample()
	}
	return fault.Judge(judgeFileLimit, s, d)
}

const (
	maxLimitPolls     = 20
	limitPollInterval = 50 * time.Millisecond
)

// Undone returns a reason if a process of the node may open more files than the limit allows, and "" otherwise. It
// implements [fault.UndoDetector].
func (m fileLimitMeter) Undone(context.Context, fault.Dose) string {
	return m.sample().describeExcess()
}

func (fileLimitMeter) Healed(context.Context) (fault.Reading, fault.Answer, error) {
	return fault.Reading{}, fault.Answer{}, errors.ErrUnsupported
}

func (fileLimitMeter) Close() error { return nil }

func (m fileLimitMeter) sample() fileLimitSamples {
	return fileLimitSamples{Node: m.node.Name(), Requested: m.limit, HardLimits: m.hardLimits()}
}

// hardLimits returns the hard limit of each of the node's own processes. The load processes of faults share the node's
// cgroup, but not its PID namespace. Any process may exit meanwhile, so errors only shorten the result.
func (m fileLimitMeter) hardLimits() (limits []int64) {
	namespace := func(pid int) string {
		name, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", pid))
		return name
	}
	line := regexp.MustCompile(`Max open files +\d+ +(\d+)`)
	pids, _ := m.node.Pids()
	for _, pid := range pids {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/limits", pid))
		if found := line.FindSubmatch(text); found != nil && namespace(pid) == namespace(m.node.InitPid()) {
			limit, _ := strconv.ParseInt(string(found[1]), 10, 64)
			limits = append(limits, limit)
		}
	}
	return limits
}
