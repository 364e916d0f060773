package run

import (
	"fmt"
	"strings"
)

// TrafficReport lists the links that the system under test used while the load ran. Data is a [TrafficData]. Only a
// run with several replicas on a host with eBPF has this event.
const TrafficReport EventType = "traffic.report"

// TrafficData is the data of a [TrafficReport] event. Each map lists the receivers of each sender, which are nodes or
// "client". brownout's probes are left out.
type TrafficData struct {
	SentTo      map[string][]string `json:"sent_to"`      // who sent data while the load ran, even if a fault dropped it
	ConnectedTo map[string][]string `json:"connected_to"` // who opened a TCP connection since the cluster started
}

// DescribeIdleLinks names the first of [Fault.IdleLinks], or returns "" if there are none.
func (f Fault) DescribeIdleLinks() string {
	const maxNamed = 3

	switch n := len(f.IdleLinks); {
	case n == 0:
		return ""
	case n == 1:
		return "the link " + f.IdleLinks[0] + " was idle"
	case n <= maxNamed:
		return "the links " + strings.Join(f.IdleLinks, ", ") + " were idle"
	default:
		return fmt.Sprintf("the links %s and %d more were idle", strings.Join(f.IdleLinks[:maxNamed], ", "), n-maxNamed)
	}
}

// MetNoCluster reports whether the fault was between replicas that exchanged no data.
func (f Fault) MetNoCluster() bool { return CauseOf(f.Measured) == CauseNoCluster }
