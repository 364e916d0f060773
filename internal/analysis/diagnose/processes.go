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
	if len(in.Samples) == 0 {
		return run.Diagnosis{}, ErrTooShort
	}

	o := in.observations()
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
	for _, rows := range f.table.causes() {
		if f.requests != nil && rows[0].traced == nil {
			rows[0].addEvidence("the resource's own metrics show this; the time of the traced requests does not list it")
		}
	}

	d.Suspects = o.suspects(f)
	if f.requests != nil {
		d.Table = o.exportTable(f)
	}
	d.Table = append(d.Table, f.longPolls...)
	d.Missing = o.missingData
	f.concludeInspection(&d, resources)
	if d.Answer == run.AnswerNoSlowdown && longPolls > 0 {
		d.Text += fmt.Sprintf(", apart from %d slow requests that look like long polls", longPolls)
	}
	in.reportUnanswered(&d)
	return d, nil
}

// observations returns the series of all metrics. Those of a process end when it exits.
func (in *Inspection) observations() *Observations {
	buffer := NewLiveBuffer()
	o := buffer.observed
	o.requests, o.missingData = in.Requests, slices.Clone(in.Missing)

	for _, s := range in.Samples {
		hasExited := func(p Process) bool { return p.Name == s.Node && p.Exited > 0 && s.T >= p.Exited }
		if slices.ContainsFunc(in.Processes, hasExited) {
			continue
		}
		if o.nodes[s.Node] == nil {
			o.nodes[s.Node] = nodeMetrics{}
		}
		for name, v := range s.Values {
			line := o.nodes[s.Node][s.Source+"."+name]
			if line == nil {
				m, _ := run.LookupMetric(s.Source, name)
				line = &series{isCounter: m.Kind == run.Counter}
				o.nodes[s.Node][s.Source+"."+name] = line
			}
			line.lastRawValue = min(line.lastRawValue, v) // a total drops when a child exits, which is not a reset
			line.add(s.T, v)
		}
	}

	buffer.AddStacks(in.Stacks)
	return o
}

// addResources adds a row for each resource of each process to f's table, and completes the account.
func (in *Inspection) addResources(f *finding, o *Observations, account *run.Account) error {
	for _, p := range in.Processes {
		u := newProcessUsage(p, o, f.now)
		if u.observedNS < float64(minInspectionTime) && p.Exited == 0 {
			return ErrTooShort
		}
		node := &run.NodeAccount{Time: map[run.State]float64{}}
		if at := slices.IndexFunc(account.Nodes, func(n run.NodeAccount) bool { return n.Node == p.Name }); at >= 0 {
			node = &account.Nodes[at]
		}
		if u.shortLivedThreadName != "" {
			node.Time[run.OnCPU] = u.usedCPUs
		}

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
		d.Text = d.Suspects[0].Describe() + listFurtherSuspects(d.Suspects, f.dividedTime()) + observed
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
