package lessons

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// A Narrator prints a commentary on a tutorial run as it happens: the fault, its effect and the fix, with the latencies
// that the run measures.
type Narrator struct {
	w    io.Writer
	demo Demo

	mu              sync.Mutex
	phase           string
	leader          string
	faultDescribed  bool            // whether the fault has been described
	medians         []time.Duration // median latencies of the current phase, one per half second
	baselineLatency time.Duration
}

const lineWidth = 80

// StartNarration prints the introduction of the lesson l, and returns a [Narrator] that comments on the run of the
// scenario p.
func StartNarration(w io.Writer, l Lesson, p Demo) *Narrator {
	s := &Narrator{w: w, demo: p}
	s.printSection(strings.ToUpper(l.Title), l.Mechanism)
	fmt.Fprintln(w, "\nStarting three nodes and their clients …")
	return s
}

// printSection prints a headline and a wrapped paragraph.
func (n *Narrator) printSection(head, text string) {
	fmt.Fprintf(n.w, "\n%s\n%s", head, paragraph(strings.ReplaceAll(text, "`", ""), "  "))
}

// RecordLatency records the median latency of the last half second.
func (n *Narrator) RecordLatency(p50 time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if p50 > 0 {
		n.medians = append(n.medians, p50)
	}
}

// Event prints the commentary for an event of the run.
func (n *Narrator) Event(e run.Event) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch e.Type {
	case run.LeaderChanged:
		n.leader = e.Node
	case run.PhaseStarted:
		n.enterPhase(e.Phase)
	case run.FaultFired:
		if !n.faultDescribed {
			n.faultDescribed = true
			n.printPhaseLatency() // Report the baseline first, because a fault may fire just before its phase begins.
			n.printSection("FAULT on "+strings.Join(e.Nodes, " and "), n.demo.Fault+" "+n.demo.Effect)
		}
	case run.FixMeasured:
		if e.Bit != run.EffectVerified {
			fmt.Fprint(n.w, paragraph("The fix was not verified: "+e.Text, "  "))
		}
	case run.ViolationFound, run.TestbedFailed, run.StoreFailed, run.Interrupted:
		fmt.Fprint(n.w, paragraph("! "+e.Text, "  "))
	}
}

// printPhaseLatency prints the median latency of the phase that is ending, and clears its samples.
func (n *Narrator) printPhaseLatency() {
	medians := n.medians
	n.medians = nil
	if len(medians) == 0 || n.phase == "warmup" {
		return
	}
	typical := time.Duration(stats.UpperQuantile(medians, 0.5))
	compared := ""
	switch times := float64(typical) / float64(max(n.baselineLatency, 1)); {
	case n.phase == "baseline":
		n.baselineLatency = typical
	case n.baselineLatency > 0 && times < 1.3:
		compared = ", the same as the baseline"
	case n.baselineLatency > 0:
		compared = fmt.Sprintf(", %.1fx the baseline", times)
	}
	fmt.Fprintf(n.w, "  → Median latency is %s%s.\n", quantity.Time(int64(typical)), compared)
}

// enterPhase prints the latency of the current phase and announces the next one.
func (n *Narrator) enterPhase(phase string) {
	n.printPhaseLatency()
	n.phase = phase
	switch phase {
	case "baseline":
		n.printSection("BASELINE", "No fault is active yet. "+n.leader+" is the leader.")
	case "fixed":
		n.printSection("FIX", n.demo.Fix)
	case "recovery":
		fmt.Fprintln(n.w, "\nStopping the cluster and analysing the run …")
	}
}

// End prints the diagnosis, the client metrics and the verdict.
func (n *Narrator) End(res run.Result) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.printSection("DIAGNOSIS",
		"The diagnosis uses only what an operator could see. It does not know the injected fault.")
	for _, line := range diagnosisLines(res) {
		fmt.Fprint(n.w, paragraph(line, "  "))
	}
	fmt.Fprintf(n.w, "\nCLIENT METRICS\n%s\n", formatTable(clientMetrics(res)))
	if res.Verdict == run.Pass {
		fmt.Fprintf(n.w, "Verdict    pass: all %d expectations met\n", len(res.Expectations))
		return
	}
	const indent = "           "
	verdict := paragraph(fmt.Sprintf("%s: %s", res.Verdict, res.Why), indent)
	fmt.Fprint(n.w, "Verdict    ", strings.TrimLeft(verdict, " "))
	for i, e := range res.Expectations {
		if e.Verdict != run.Pass && res.WhyParts.Expectation != i+1 {
			fmt.Fprint(n.w, paragraph(fmt.Sprintf("%s: %s (%s)", e.Verdict, e.Text, e.Why), indent))
		}
	}
}
