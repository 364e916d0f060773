package observe

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"brownout/internal/analysis/diagnose"
	"brownout/internal/clock"
	"brownout/internal/run"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/tracepoint"
	"brownout/internal/telemetry"
	"brownout/internal/telemetry/requests"
	"brownout/internal/telemetry/stacks"
)

// socketPollInterval is the interval at which an inspection reads sockets and checks for exits.
const socketPollInterval = 250 * time.Millisecond

// An inspection observes processes that brownout did not start. It sends no traffic and changes nothing on the host.
type inspection struct {
	diagnose.Inspection
	processes []*Process
	nodes     []Node
	clock     clock.Clock
	tracer    *requests.Tracer // nil if the host does not support request tracing
}

// Inspect observes processes until ctx ends or all of them have exited. The Missing field of the result lists the
// measurements that the host did not allow.
func Inspect(ctx context.Context, processes []*Process) (_ *diagnose.Inspection, err error) {
	in := &inspection{processes: processes, clock: clock.StartNow()}
	host, err := telemetry.NewHostMonitor(nil)
	if err != nil {
		return nil, err
	}
	threads, openErr := tracepoint.OpenThreads(len(processes))
	if !in.recordMissing(openErr,
		"Disk and memory time are estimated from sampled thread states; fsync latency, lock waits and "+
			"the tasks that took the CPU are unknown") {
		defer func() { err = errors.Join(err, threads.Close()) }()
	}
	tcp, openErr := tracepoint.OpenTCP()
	if !in.recordMissing(openErr, "Network delay is found only if it began before the connections were opened") {
		defer func() { err = errors.Join(err, tcp.Close()) }()
	}
	in.tracer, openErr = requests.Open()
	in.recordMissing(openErr, "Requests are not followed, so waits for peers, timers and most locks are unknown")
	defer func() { err = errors.Join(err, in.tracer.Close()) }()
	paths := newPathMeter(processes, tcp)
	defer func() { err = errors.Join(err, paths.close()) }()

	throttle := newTracingThrottle(threads, tcp, len(processes))
	in.resolveCgroups(throttle)
	began := time.Now()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		return sampleWithThreads(ctx, telemetry.Sampler{Clock: in.clock}, in.nodes, threads, host,
			func(s run.Sample) error {
				if s.Source == run.CgroupSource {
					delete(s.Values, run.CgroupCPU) // the cgroup may hold other processes too
				}
				throttle.load.add(s)
				in.Samples = append(in.Samples, s)
				return nil
			})
	})
	if in.tracer != nil {
		in.tracer.ShouldReduceCost = throttle.isSteadilySaturated
		g.Go(func() error {
			return TraceRequests(ctx, in.clock, in.nodes, in.tracer, func(s run.RequestSample) error {
				in.Requests = append(in.Requests, s)
				return nil
			})
		})
	}
	stacks := in.sampleStacks(ctx)
	for err == nil && ctx.Err() == nil && in.updateExitTimes() {
		paths.poll()
		err = throttle.wait(ctx, paths.totalSegments())
	}
	stop()
	if err := errors.Join(err, g.Wait()); err != nil {
		return nil, err
	}
	in.Missing = append(in.Missing, throttle.describeCoverageGap()...)
	age := time.Second
	if in.tracer != nil { // the tracer already covers requests that began during the inspection
		age = max(age, time.Since(began))
	}
	unanswered := paths.findUnansweredRequests(age)
	in.Stacks, err = stacks()
	if in.recordMissing(err, "The time in Go's garbage collector is unknown") &&
		slices.ContainsFunc(processes, func(p *Process) bool { return p.ReadStatements }) {
		in.Missing = append(in.Missing, "SQL statements, which are sampled together with the stacks")
	}
	for i, p := range processes {
		in.Processes[i].Paths = paths.pathsOf(p)
		in.Processes[i].Unanswered = unanswered[p]
		if threads != nil {
			in.Processes[i].Neighbours = threads.WaitsBehindExternalTasks(i)
		}
		if err := paths.socketErrors[p]; err != nil {
			in.recordMissing(fmt.Errorf("sockets of %s: %w (run as root)", p.Name, err), "Its network is not diagnosed")
		}
	}
	return &in.Inspection, nil
}

// sampleStacks samples stacks in the background until ctx ends. The returned function collects the samples. It waits at
// most a second, because reading a process's symbols blocks while the process or its file system hangs.
func (in *inspection) sampleStacks(ctx context.Context) func() ([]run.StackSample, error) {
	var all []run.StackSample
	done := make(chan error, 1)
	go func() {
		_, err := SampleStacks(ctx, in.clock, in.nodes, LoadSymbols(nil), in.tracer, stacks.ProductionRate,
			func(s run.StackSample) error {
				all = append(all, s)
				return nil
			})
		done <- err
	}()
	return func() ([]run.StackSample, error) {
		select {
		case err := <-done:
			return all, err
		case <-time.After(time.Second):
			return nil, errors.New("stack sampling: timeout while reading symbols")
		}
	}
}

// resolveCgroups finds the cgroups and limits of the processes.
func (in *inspection) resolveCgroups(throttle *tracingThrottle) {
	cgroups, noCgroups := cgroup.Discover()
	for _, p := range in.processes {
		s := Node{Name: p.Name, Pids: throttle.pidLister(p), ReadStatements: p.ReadStatements}
		facts := diagnose.Process{Name: p.Name}
		if pids, _ := p.listPids(); len(pids) > 0 {
			var limits cgroup.Limits
			err := noCgroups
			if err == nil {
				s.Cgroup, limits, err = cgroups.OpenProcessCgroups(pids[0])
			}
			if err != nil {
				in.recordMissing(fmt.Errorf("cgroup of %s: %w", p.Name, err), "Its limits are unknown")
			}
			facts.Quota = limits.CPU
			facts.MemoryLimit = limits.Memory
			if _, err := os.ReadFile(fmt.Sprintf("/proc/%d/syscall", pids[0])); errors.Is(err, os.ErrPermission) {
				in.recordMissing(fmt.Errorf("system calls of %s: %w (run as root)", p.Name, os.ErrPermission),
					"Without tracepoints, only uninterruptible sleep shows a slow disk")
			}
		}
		in.nodes = append(in.nodes, s)
		in.Processes = append(in.Processes, facts)
	}
}

// updateExitTimes records which processes have exited, and reports whether any process is still running.
func (in *inspection) updateExitTimes() (running bool) {
	for i, p := range in.processes {
		if pids, err := p.listPids(); err != nil || len(pids) > 0 {
			// Clear the exit time, because an empty cgroup can get processes again.
			running = true
			in.Processes[i].Exited = 0
		} else if in.Processes[i].Exited == 0 {
			in.Processes[i].Exited = int64(in.clock.Now())
		}
	}
	return running
}

// recordMissing adds a non-nil error to the list of missing measurements, together with its consequence for the
// diagnosis. It reports whether err is non-nil.
func (in *inspection) recordMissing(err error, consequence string) bool {
	if err != nil {
		in.Missing = append(in.Missing, strings.TrimSpace(err.Error())+". "+consequence)
	}
	return err != nil
}
