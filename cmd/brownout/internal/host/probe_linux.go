package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"brownout/cmd/brownout/internal/console"
	"brownout/faults"
	"brownout/internal/livecluster"
)

// runProbe implements "brownout probe", which measures the network link between the nodes a and b.
func runProbe(ctx context.Context, a, b string, opt probeOptions) error {
	o, err := console.NewOutput(opt.output)
	if err != nil {
		return err
	}
	info, err := runningClusterInfo(ctx, opt.cluster, "probe")
	if err != nil {
		return err
	}
	paths, err := livecluster.ProbeLinks(ctx, info, a, b,
		faults.PathOptions{Ping: opt.udpDuration, Pace: opt.probesPerSecond, Goodput: opt.tcpDuration})
	if err != nil {
		return unknownNodeAsUsageError(err)
	}
	if o.JSON {
		return o.PrintJSON(paths)
	}
	printPaths(o, paths, opt)
	return nil
}

// printPaths prints the latency, the loss and the goodput of each direction of a link.
func printPaths(o *console.Output, paths []faults.Path, opt probeOptions) {
	short := func(ns int64) string { return time.Duration(ns).Round(100 * time.Nanosecond).String() }
	for _, p := range paths {
		if p.Sent > p.Lost {
			fmt.Fprintf(o.WrappedOut(),
				"%s to %s  one way: min %s  p50 %s  p90 %s  p99 %s  max %s  sd %s  (UDP, n=%d)\n",
				p.From, p.To, short(p.Min), short(p.P50), short(p.P90), short(p.P99), short(p.Max), short(p.Deviation),
				p.Sent-p.Lost)
		}
		if p.Sent > 0 {
			fmt.Fprintf(o.WrappedOut(),
				"%s to %s  lost %d of %d (%.3g %%), %d duplicated, %d reordered, %d corrupted\n",
				p.From, p.To, p.Lost, p.Sent, 100*float64(p.Lost)/float64(p.Sent), p.Duplicated, p.Overtaken, p.Damaged)
		}
		switch {
		case opt.tcpDuration <= 0:
		case p.Unmeasured != "":
			fmt.Fprintf(o.WrappedOut(), "%s to %s  goodput not measured: %s\n", p.From, p.To, p.Unmeasured)
		default:
			fmt.Fprintf(o.WrappedOut(),
				"%s to %s  goodput %.4g Mbit/s over %s, %d retransmits, RTT under load %s (one TCP connection)\n",
				p.From, p.To, p.Goodput/1e6, time.Duration(p.Measured).Round(time.Millisecond), p.Retrans, short(p.RTT))
		}
	}
}

// runningClusterInfo returns the description of the running cluster called name. Without root privileges, it returns an
// error that names command.
func runningClusterInfo(ctx context.Context, name, command string) (livecluster.Info, error) {
	if err := RequireRoot(command); err != nil {
		return livecluster.Info{}, err
	}
	r, err := livecluster.Connect(name)
	if err != nil {
		return livecluster.Info{}, &console.UsageError{Err: err}
	}
	return r.Info(ctx)
}

// unknownNodeAsUsageError converts an error about an unknown node name into a usage error. It returns other errors
// unchanged.
func unknownNodeAsUsageError(err error) error {
	if where, ok := errors.AsType[*livecluster.NoPlaceError](err); ok {
		return &console.UsageError{Err: where}
	}
	return err
}
