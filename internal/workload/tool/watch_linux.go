package tool

import (
	"context"
	"net/netip"
	"os"
	"time"

	"brownout/internal/history"
	"brownout/internal/sys/capture"
	"brownout/internal/sys/netns"
)

// trafficRequestTimeout is how long a request that [RecordTraffic] observes may stay unanswered.
const trafficRequestTimeout = time.Second

// RecordTraffic records the requests that any program in the namespace ns sends to the nodes on new TCP connections,
// until ctx ends. now is the clock for the recorded times.
func RecordTraffic(
	ctx context.Context, ns *os.File, nodes map[netip.Addr]string, now func() time.Duration, record func(history.Op),
) error {
	socket, err := capture.Open(ns, linkDevice)
	if err != nil {
		return err
	}
	defer socket.Close()
	if err := socket.SetFilter(snapLength, netns.DialMark, netns.ProbeMark); err != nil {
		return err
	}
	l := newLinkTracker(nodes, trafficRequestTimeout, func(r request) {
		record(history.Op{
			Client: r.client, Kind: history.ToolRequest, Outcome: r.outcome, Node: r.node,
			Due: int64(r.due), Call: int64(r.call), Return: int64(r.done),
		})
	})
	for tick := time.Tick(pollInterval); ctx.Err() == nil; <-tick {
		offset := now() - time.Duration(time.Now().UnixNano())
		err := socket.Read(func(f capture.Frame) {
			if s, ok := parseFrame(f.Data); ok {
				s.at = f.At + offset
				l.addSegment(s, f.Outgoing)
			}
		})
		if err != nil {
			return err
		}
		l.flushIdleConns(now(), false)
	}
	return nil
}
