package testbed

import (
	"cmp"
	"maps"
	"slices"

	"brownout/cluster"
	"brownout/internal/run"
	"brownout/internal/sys/bpf"
)

// A TrafficMeter finds the links that the nodes and the clients use, from the counters of the cluster's switch.
type TrafficMeter struct {
	cluster *cluster.Cluster
	before  map[run.Link]bpf.Counters
}

// StartTrafficMeter returns a meter that ignores all data sent so far, such as a refused request to join the cluster.
func StartTrafficMeter(c *cluster.Cluster) *TrafficMeter {
	m := &TrafficMeter{cluster: c}
	if len(c.Nodes()) > 1 {
		m.before = m.readCounters()
	}
	return m
}

// Read returns the traffic since the meter started. ok is false if the cluster has only one replica, or if its switch
// has no counters.
func (m *TrafficMeter) Read() (_ run.TrafficData, ok bool) {
	now := m.readCounters()
	if m.before == nil || now == nil {
		return run.TrafficData{}, false
	}

	d := run.TrafficData{SentTo: map[string][]string{}, ConnectedTo: map[string][]string{}}
	for _, l := range slices.SortedFunc(maps.Keys(now), func(a, b run.Link) int { return cmp.Compare(a.To, b.To) }) {
		if now[l].Data > m.before[l].Data {
			d.SentTo[l.From] = append(d.SentTo[l.From], l.To)
		}
		if now[l].Connects > 0 {
			d.ConnectedTo[l.From] = append(d.ConnectedTo[l.From], l.To)
		}
	}
	return d, true
}

// readCounters returns the counters of all links, or nil on a host without eBPF.
func (m *TrafficMeter) readCounters() map[run.Link]bpf.Counters {
	all := map[run.Link]bpf.Counters{}
	ports := m.cluster.Switch().Ports()
	for _, from := range ports {
		for _, to := range ports {
			counters, err := m.cluster.Switch().Counters(from.Index, to.Index)
			if err != nil {
				return nil
			}
			all[run.Link{From: from.Name, To: to.Name}] = counters
		}
	}
	return all
}
