package cpu

import (
	"context"
	"strconv"
	"sync"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/tenant"
	"brownout/internal/sys/netns"
)

func contention(burners, weight int64) fault.Dose {
	return fault.Dose{"burners": burners, "weight": weight}
}

// pins are all single CPUs, at most five.
func pins() (out []fault.Dose) {
	for _, c := range tenant.UsableCPUs() {
		if len(out) < 5 {
			out = append(out, fault.Dose{"cpus": strconv.Itoa(c)})
		}
	}
	return out
}

func printTaken(r *fault.Row, _, v fault.Dose) {
	r.Compare(v.Float("asked_percent"), v.Float("percent"), fault.Unit("%", 1))
}

func printPin(r *fault.Row, d, v fault.Dose) {
	r.Requested, r.MeasuredP50 = "on "+d.String("cpus"), "on "+v.String("cpus")
}

// keepBusy has clients ping a node as fast as they can until stop is called.
func keepBusy(ctx context.Context, b *Bench, n *cluster.Node) (stop func()) {
	target, ok := n.Target().(cluster.Pinger)
	if !ok {
		return func() {} // it stays idle, as below
	}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			conn, err := netns.Dial(ctx, b.Cluster.ClientNetNS(), "tcp", b.ClientAddr(n))
			if err != nil {
				return // the node stays idle, and the meter says that the quota never bound
			}
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { conn.Close() })()
			for buf := make([]byte, 64); ; {
				if _, err := conn.Write([]byte(target.Ping().Request)); err != nil {
					return
				}
				if _, err := conn.Read(buf); err != nil {
					return
				}
			}
		})
	}
	return func() { cancel(); wg.Wait() }
}
