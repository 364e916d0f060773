package process

import (
	"context"
	"slices"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
)

// A namedKillMeter verifies that the processes selected by name have exited, and counts the other processes that
// survived.
type namedKillMeter struct {
	bench *Bench
	nodes []*cluster.Node
	name  string

	// These slices have one entry for each node, recorded just before the fault.
	victims     []pidfdList
	otherPids   [][]int
	startCounts []int

	survivors int // the highest number of surviving processes in any measurement
}

// withNamedKillMeter wraps a meter constructor. The result returns a namedKillMeter if the fault selects processes by
// name, and calls nodeMeter otherwise.
func withNamedKillMeter(nodeMeter func(*Bench, fault.Site, fault.Dose) (fault.Meter, error),
) func(*Bench, fault.Site, fault.Dose) (fault.Meter, error) {
	return func(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
		if !d.Has("process") {
			return nodeMeter(b, site, d)
		}
		nodes, err := b.Nodes(site.Nodes)
		return &namedKillMeter{bench: b, nodes: nodes, name: d.String("process")}, err
	}
}

func (m *namedKillMeter) Baseline(context.Context) (fault.Reading, error) {
	m.Fires()
	return fault.Reading{Values: map[string]any{"n": len(slices.Concat(m.victims...))}}, nil
}

// Fires is called just before the fault is injected. It switches the meter to the nodes' current processes.
func (m *namedKillMeter) Fires() {
	m.Close()
	m.startCounts = admin.StartCounts(m.nodes)
	for _, n := range m.nodes {
		victims, _ := openPidfdsByName(n, m.name) // if no process matches, Measure reports it
		var others []int
		for _, p := range listProcesses(n) {
			if !p.matches(m.name) {
				others = append(others, p.pid)
			}
		}
		m.victims = append(m.victims, victims)
		m.otherPids = append(m.otherPids, others)
	}
}

// countSurvivors counts the processes that were not selected and are still running.
func (m *namedKillMeter) countSurvivors() (count int) {
	for i, n := range m.nodes {
		for _, p := range listProcesses(n) {
			if slices.Contains(m.otherPids[i], p.pid) {
				count++
			}
		}
	}
	return count
}

func (m *namedKillMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.survivors = max(m.survivors, m.countSurvivors())
	<-ctx.Done()

	s := namedKillSamples{Process: m.name, Others: len(slices.Concat(m.otherPids...)), Survivors: m.survivors}
	for i, n := range m.nodes {
		s.Nodes = append(s.Nodes, namedKillNode{n.Name(), len(m.victims[i]), m.victims[i].alivePids()})
	}
	return fault.Judge(judgeNamedKill, s, d)
}

func (m *namedKillMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	s := namedKillHealSamples{Process: m.name, Survivors: m.countSurvivors()}
	statuses := m.bench.Statuses(ctx)
	for i, n := range m.nodes {
		node := respawnedNode{Name: n.Name(), Restarted: n.Lives() != m.startCounts[i]}
		_, err := pidsByName(n, m.name)
		node.HasProcess = err == nil
		node.Ready = slices.ContainsFunc(statuses, func(s cluster.Status) bool { return s.Node == n.Name() && s.Ready })
		s.Nodes = append(s.Nodes, node)
	}
	return fault.JudgeHeal(judgeNamedKillHeal, s)
}

func (m *namedKillMeter) Close() error {
	slices.Concat(m.victims...).close()
	m.victims = nil
	m.otherPids = nil
	return nil
}
