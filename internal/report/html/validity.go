package html

import (
	"fmt"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// A ListItem is an item of a list on the page. Mark is a status symbol such as ✓, What is the item's name, and Text
// holds the details.
type ListItem struct {
	Mark, What, Text string
}

// reliabilityItems returns the list items that show how reliable the run's measurements are, such as host noise and
// load accuracy.
func reliabilityItems(r run.Result) (out []ListItem) {
	if h := r.Host; h.Noise == run.NotChecked {
		out = append(out, ListItem{verdictMark(h.Noise), "host: not checked", h.Why})
	} else if h.Noise != "" {
		text := fmt.Sprintf("other processes used up to %s %% of the CPU time in a phase",
			quantity.ThreeDigits(100*h.ForeignCPU))
		if h.TestbedCPU > 0 {
			text += fmt.Sprintf("; brownout itself used %s %%", quantity.ThreeDigits(100*h.TestbedCPU))
		}
		if h.StolenCPU >= 0.01 {
			text += fmt.Sprintf("; CPU steal was %s %%", quantity.ThreeDigits(100*h.StolenCPU))
		}
		if h.DiskStalled > 0 {
			text += fmt.Sprintf("; the host's disk stalled %s %% of the time, for up to %s",
				quantity.ThreeDigits(100*h.DiskStalled), quantity.Time(h.FsyncMax))
		}
		out = append(out, ListItem{verdictMark(h.Noise), "the host was " + h.Noise, joinClauses(text, h.Why)})
	}
	if l := r.Load; l.Verdict == run.NotChecked {
		out = append(out, ListItem{verdictMark(l.Verdict), "load: not checked", l.Why})
	} else if l.Tool != nil {
		out = append(out, ListItem{
			verdictMark(l.Verdict), "latency and throughput come from " + l.Origin(),
			joinClauses(text.DescribeLoadTool(*l.Tool), l.Why),
		})
	} else if l.Verdict != "" {
		text := fmt.Sprintf("send delay after the due time: p50 %s, p99 %s",
			quantity.Time(l.Lateness.P50), quantity.Time(l.Lateness.P99))
		if l.Dropped > 0 {
			text += fmt.Sprintf("; %d were never sent", l.Dropped)
		}
		text = joinClauses(text, l.Extra.Describe())
		what := map[string]string{
			"ok": "the load was sent on time", "waited": "the load was not sent as requested",
			"starved": "the testbed was overloaded",
		}[l.Verdict]
		out = append(out, ListItem{verdictMark(l.Verdict), what, joinClauses(text, l.Why)})
	}
	if w := r.Wire; w.Frames > 0 {
		sign := verdictMark("ok")
		text := fmt.Sprintf("%d packets delayed, with a p99 timing error of %s",
			w.Frames, quantity.Time(w.LatenessP99))
		if w.Lost > 0 {
			sign = verdictMark("unknown")
			text = fmt.Sprintf("%s; it fell behind and dropped %d", text, w.Lost)
		}
		out = append(out, ListItem{sign, "link emulator", text})
	}
	for _, x := range r.Resources {
		out = append(out, ListItem{verdictMark(x.Verified), text.ResourceName(x), x.Why})
	}
	if disk := text.DescribeDiskPath(r.Target.Disk); disk != "" {
		out = append(out, ListItem{verdictMark("ok"), "disk", disk})
	}
	if o := r.Overhead; o != nil {
		out = append(out, ListItem{
			verdictMark("ok"), "CPU overhead",
			joinClauses(text.DescribeOverhead(*o), text.DescribeOverheadParts(*o)),
		})
	}
	for _, residue := range r.Cleanup.Residue {
		out = append(out, ListItem{"?", "possibly left on the host", residue})
	}
	return out
}

// joinClauses joins the non-empty parts with semicolons.
func joinClauses(parts ...string) string {
	var out []string
	for _, p := range parts {
		if p != "" {
			out = append(out, p)
		}
	}
	return strings.Join(out, "; ")
}

// limitations returns caveats on what the run cannot show, whatever its verdict.
func limitations(m run.Manifest, r run.Result) []string {
	out := []string{"All nodes ran on one host. Unlike production nodes, they shared its disk, memory and clock."}
	if cpus := m.Host.CPUs; cpus > 0 && cpus < r.Target.Nodes {
		out = append(out, fmt.Sprintf("%d nodes shared %d CPUs: all latencies include CPU contention. Compare phases "+
			"within this run, not with another machine.", r.Target.Nodes, cpus))
	}
	if r.Consistency.Verdict == "ok" {
		out = append(out, "A run without a violation does not prove correctness: another run may find one.")
	}
	if r.Diagnosis.Answer != run.NotChecked {
		for _, missing := range r.Diagnosis.Missing {
			out = append(out, "The diagnosis ran without "+withFullStop(missing))
		}
	}
	return out
}
