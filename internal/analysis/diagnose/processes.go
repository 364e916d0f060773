package diagnose

import (
	"fmt"
	"slices"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// An Inspection holds the observations of running processes that brownout did not start. Unlike a run, it has no
// operation history and no baseline.
type Inspection struct {
	Processes []Process
	Samples   []run.Sample
	Stacks    []run.StackSample
	Requests  []run.RequestSample
	Missing   []string // descriptions of the data that the host did not provide, and of the consequences
}

// A Process holds the facts about one node of an [Inspection] that are not in its samples.
type Process struct {
	Name        string
	Quota       float64                  // CPU quota in percent of one CPU; 0 if there is none
	MemoryLimit int64                    // in bytes; 0 if there is no limit
	Neighbours  map[string]time.Duration // run-queue wait behind other tasks, by task name
	Paths       []TCPPath                // TCP connections by peer, busiest first
	Unanswered  []UnansweredRequest      // requests without a reply, oldest first
	Exited      int64                    // time at which its last process exited; 0 if it is still running
}

// A TCPPath summarizes the TCP connections from a [Process] to one peer. Its slices have one value for each time that
// the sockets were polled.
type TCPPath struct {
	Peer        string    // the name of another Process, or an address
	Local       bool      // whether the far end is on this host and was measured too
	Least, Most []float64 // lower and upper bounds of the RTT, in ns
	Unsent      []float64 // bytes waiting in the send queue
	Bytes       float64   // bytes that were sent and acknowledged
	Segments    float64   // number of data segments; covers both directions if the far end is on this host
	Lost        float64   // number of data segments that were retransmitted and not reported as duplicates
	// Conns counts all connections, and Stuck counts those with repeated retransmission timeouts. Both are summed over
	// all polls.
	Conns, Stuck float64
}

// maxLinksPerProcess bounds the number of links that are reported for one process.
const maxLinksPerProcess = 16

// ErrTooShort is returned for an inspection that has too few samples to compute a rate.
var ErrTooShort = fmt.Errorf("the processes were observed for less than %v", minInspectionTime)

const minInspectionTime = 300 * time.Millisecond

// Diagnose names the rows of the processes' table that exceed their limits.
func (in *Inspection) Diagnose() (run.Diagnosis, error) {
	recent := NewLiveBuffer()
	recent.Add(in.Samples, nil)
	recent.AddStacks(in.Stacks)
	recent.AddRequests(in.Requests)
	o := recent.observed
	o.missingData = slices.Concat(in.Missing, o.missingData)
	if len(in.Samples) == 0 {
		return run.Diagnosis{}, ErrTooShort
	}

	f := &finding{Span: run.Span{Start: in.Samples[0].T}}
	for _, s := range in.Samples {
		f.Span = run.Span{Start: min(f.Start, s.T), End: max(f.End, s.T)}
	}
	f.now = o.measureBreakdown(f.Span)
	for _, n := range f.now.nodes {
		n.role = "" // unrelated processes have no leader
	}
	account := f.now.export()
	account.Window = run.WholeRun
	if err := in.addResources(f, o, &account); err != nil {
		return run.Diagnosis{}, err
	}

	d := run.Diagnosis{Accounts: []run.Account{account}}
	resources := slices.Clone(f.table.rows)
	longPolls := in.addRequests(f, o)
	if f.requests != nil {
		f.requests.replaceEstimatedBreakdowns(d.Accounts)
		d.Graph = f.requests.callGraph()
	}
	o.locateRows(f)

	d.Suspects = o.suspects(f)
	d.Missing = o.missingData
	f.concludeInspection(&d, resources)
	if d.Answer == run.AnswerNoSlowdown && longPolls > 0 {
		d.Text += fmt.Sprintf(", apart from %d slow requests that look like long polls", longPolls)
	}
	in.reportUnanswered(&d)
	return d, nil
}

// addResources adds a row for each resource of each process to f's table, and completes the account.
func (in *Inspection) addResources(f *finding, o *Observations, account *run.Account) error {
	for _, p := range in.Processes {
		u := in.usageOf(p)
		if u.observedNS < float64(minInspectionTime) && p.Exited == 0 {
			return ErrTooShort
		}
		node := &run.NodeAccount{Time: map[run.State]float64{}}
		if at := slices.IndexFunc(account.Nodes, func(n run.NodeAccount) bool { return n.Node == p.Name }); at >= 0 {
			node = &account.Nodes[at]
		}
		if cpus, name := in.tracedCPU(p.Name); cpus > u.values["sched.run_ns"]+waitShareLimit {
			u.values["sched.run_ns"] = cpus
			u.shortLivedThreadName = name
			node.Time[run.OnCPU] = cpus
		}
		u.gcCPUs = node.Time[run.InGC]

		node.Saturated = nil
		for _, r := range u.resourceRows() {
			f.table.rows = append(f.table.rows, r)
			if r.isCause {
				node.Saturated = append(node.Saturated, r.culprit())
			}
		}
		for _, path := range p.Paths[:min(len(p.Paths), maxLinksPerProcess)] {
			if path.Segments > 0 {
				account.Links = append(account.Links, u.exportLink(path))
			}
		}
		o.missingData = append(o.missingData, u.ambiguousRTTNotes()...)
	}
	return nil
}

// concludeInspection fills in the answer and the bottleneck of d. For a healthy server, it lists the resources.
func (f *finding) concludeInspection(d *run.Diagnosis, resources []*row) {
	d.Bottleneck = f.bottleneck(d.Suspects, run.WholeRun)
	d.Method = f.method()
	if d.Method == run.MethodNodeMetrics {
		d.MethodWhy = f.fallbackReason
	}

	observed := fmt.Sprintf(" (observed for %s, no baseline)", quantity.Time(f.Length()))
	if len(d.Suspects) > 0 {
		d.Answer = run.AnswerSingleCause
		d.Text = joinSuspects(d.Suspects[:min(len(d.Suspects), 4)]) + observed
		return
	}

	d.Answer = run.AnswerNoSlowdown
	d.Text = "no bottleneck found" + observed
	for _, r := range resources {
		if len(r.notes) > 0 {
			d.Bottleneck.Evidence = append(d.Bottleneck.Evidence, r.node+": "+r.notes[0])
		}
	}
	if stolen := f.now.host.stolenCPUs; f.requests != nil && interference.IsMeasurable(stolen) {
		d.Missing = append(d.Missing, fmt.Sprintf("the cause of occasional slow requests, because CPU steal took %s of "+
			"a CPU and can look like any wait", formatPrecisePercent(stolen)))
	}
}

// A processUsage holds the metrics of one process over the time in which it ran.
type processUsage struct {
	Process
	observedNS float64            // how long the process was observed, in ns
	values     map[string]float64 // by "source.name": the rate of a counter per ns, or the mean of a gauge
	gcCPUs     float64            // CPUs used by the garbage collector

	shortLivedThreadName string // name of the busiest threads if polling missed much of the CPU time, else ""
}

func (in *Inspection) usageOf(p Process) *processUsage {
	lines := map[string]*series{}
	for _, s := range in.Samples {
		if (s.Node != p.Name && s.Source != run.HostSource) || (p.Exited > 0 && s.T >= p.Exited) {
			continue
		}
		for name, v := range s.Values {
			key := s.Source + "." + name
			if lines[key] == nil {
				m, _ := run.LookupMetric(s.Source, name)
				lines[key] = &series{isCounter: m.Kind == run.Counter}
			}
			if lines[key].isCounter && v < lines[key].lastRawValue {
				lines[key].lastRawValue = v // the total dropped because a process exited, so do not treat it as a counter reset
			}
			lines[key].add(s.T, v)
		}
	}
	u := &processUsage{Process: p, values: map[string]float64{}}
	for key, line := range lines {
		last := len(line.times) - 1
		switch length := float64(line.times[last] - line.times[0]); {
		case !line.isCounter:
			u.values[key] = sumOf(line.values) / float64(len(line.values))
		case length > 0:
			u.values[key] = line.values[last] / length
			if key == "sched.run_ns" {
				u.observedNS = length
			}
		}
	}
	return u
}
