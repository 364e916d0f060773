package diagnose

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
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

// Diagnose names the resource that delays the processes most, if one exceeds its limit.
func (in *Inspection) Diagnose() (run.Diagnosis, error) {
	recent := NewLiveBuffer()
	recent.Add(in.Samples, nil)
	recent.AddStacks(in.Stacks)
	d := run.Diagnosis{Suspects: []run.Suspect{}, Accounts: recent.Summary(Options{}).Accounts}
	d.Missing = slices.Concat(in.Missing, recent.observed.missingData)
	if len(d.Accounts) == 0 {
		return d, ErrTooShort
	}
	account := &d.Accounts[0]
	account.Source = ""
	account.Parts = nil
	account.Links = nil
	requests, why := in.analyzeRequests(&d, recent.observed)
	var overLimit, withinLimit []resourceDelay
	var stolen float64
	for _, p := range in.Processes {
		u := in.usageOf(p)
		stolen = max(stolen, u.values["host.steal_ns"])
		if u.observedNS < float64(minInspectionTime) && p.Exited == 0 {
			return d, ErrTooShort
		}
		at := slices.IndexFunc(account.Nodes, func(n run.NodeAccount) bool { return n.Node == p.Name })
		node := &run.NodeAccount{}
		if at >= 0 {
			node = &account.Nodes[at]
		}
		if cpus, name := in.tracedCPU(p.Name); at >= 0 && cpus > u.values["sched.run_ns"]+waitShareLimit {
			u.values["sched.run_ns"] = cpus
			u.shortLivedThreadName = name
			node.Time[run.OnCPU] = cpus
		}
		u.gcCPUs = node.Time[run.InGC]
		node.Saturated = nil
		for _, w := range u.resourceDelays() {
			if !w.exceedsLimit {
				withinLimit = append(withinLimit, w)
				continue
			}
			overLimit = append(overLimit, w)
			node.Saturated = append(node.Saturated, w.rootCause)
		}
		for _, path := range p.Paths[:min(len(p.Paths), maxLinksPerProcess)] {
			if l := u.exportLink(path); path.Segments > 0 {
				account.Links = append(account.Links, l)
			}
		}
		d.Missing = append(d.Missing, u.ambiguousRTTNotes()...)
	}
	slices.SortStableFunc(overLimit, func(a, b resourceDelay) int { return cmp.Compare(b.delayNS, a.delayNS) })
	measured := requests.suspectsBeyondLimits(recent.observed, stolen, overLimit)
	d.Suspects = append(d.Suspects, mergeSuspects(measured, overLimit)...)
	if requests != nil && len(d.Suspects) == 0 && interference.IsMeasurable(stolen) {
		d.Missing = append(d.Missing,
			fmt.Sprintf("the cause of occasional slow requests, because CPU steal took %s of "+
				"a CPU and can look like any wait", formatPrecisePercent(stolen)))
	}
	for i := range d.Suspects {
		d.Suspects[i].Onset = account.Start
		d.Suspects[i].End = account.End
	}
	whole := run.Span{Start: 0, End: math.MaxInt64}
	d.Missing = recent.observed.measureStatements(whole, nil).addEvidence(d.Suspects, d.Missing)
	d.Method = run.MethodRequestTracing
	if requests == nil || (len(d.Suspects) > 0 && d.Suspects[0].Share == nil) {
		d.Method = run.MethodNodeMetrics
		d.MethodWhy = why
	}
	if requests != nil {
		requests.replaceEstimatedBreakdowns(d.Accounts[:1], isFromUninspectedCaller)
		d.Graph = requests.callGraph(isFromUninspectedCaller)
	}
	d.Bottleneck = &run.Bottleneck{Window: account.Window, Start: account.Start, End: account.End, NoBaseline: true}
	concludeInspection(&d, withinLimit)
	in.reportUnanswered(&d)
	return d, nil
}

// concludeInspection fills in the verdict and the bottleneck of d. withinLimit holds the resources that did not exceed
// their limits.
func concludeInspection(d *run.Diagnosis, withinLimit []resourceDelay) {
	b := d.Bottleneck
	observed := fmt.Sprintf("observed for %s, no baseline", quantity.Time(b.End-b.Start))
	if len(d.Suspects) == 0 {
		d.Answer = run.AnswerNoSlowdown
		d.Text = "no bottleneck found (" + observed + ")"
		b.Culprit = run.CulpritUnknown
		b.Evidence = []string{}
		b.Text = "unknown: no measured resource is slow or saturated"
		for _, w := range withinLimit {
			if len(w.evidence) > 0 {
				b.Evidence = append(b.Evidence, w.node+": "+w.evidence[0])
			}
		}
		return
	}
	var names []string
	for _, s := range d.Suspects[:min(len(d.Suspects), 4)] {
		name := s.Culprit + " on " + s.Node
		if function := s.Function(); function != "" {
			name += " in " + function
		}
		names = append(names, name)
	}
	s := d.Suspects[0]
	d.Answer = run.AnswerSingleCause
	d.Text = strings.Join(names, ", then ") + " (" + observed + ")"
	b.Culprit = s.Culprit
	b.Node = s.Node
	b.Peer = s.Peer
	b.Evidence = s.Evidence
	b.Remedy = s.Remedy
	b.Command = s.Command
	b.Text = names[0] + ": " + firstEvidence(s)
	if s.Share != nil {
		b.Share = *s.Share
		b.Text += "; " + formatPercent(b.Share) + " of a request's time"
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
