package lessons

import (
	"fmt"
	"regexp"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A Measured is one run of a play.
type Measured struct {
	Manifest run.Manifest
	Result   run.Result
}

const (
	blockBegin = "<!-- figures of "
	blockEnd   = "<!-- end -->\n"
)

var block = regexp.MustCompile(`(?s)` + blockBegin + `(\S+) -->\n.*?` + blockEnd)

const intro = `# The seven culprits, and the eighth

<!-- Written by make lessons; change internal/report/lessons/catalog.go instead. -->

A replicated store gets slow for seven reasons, and once it is fast again, an eighth shows downstream. For
each there is a lesson: brownout runs a store of three nodes, breaks something, names the culprit without being
told, and applies a fix while clients go on.

    sudo brownout learn disk              # a lesson with explanations, 20 seconds
    sudo brownout learn disk-follower     # the same fault where the quorum hides it
    sudo brownout run lesson-disk-leader  # the same run as a test, with a verdict

Times are response times: from when a request was due until its answer had arrived. *Typical* is the median. Each
table shows a single run (n = 1), so compare its lines with each other rather than with another machine. A run is
*inconclusive* if other programs kept the host busy meanwhile, or if a fault was not measured as asked
([results.md](../reference/results.md)).
`

// Page writes docs/concepts/culprits.md anew. Plays that are not among the runs, by name, keep the
// figures that the old page has.
func Page(old string, runs map[string]Measured) string {
	kept := map[string]string{}
	for _, m := range block.FindAllStringSubmatch(old, -1) {
		kept[m[1]] = m[0]
	}
	var b strings.Builder
	b.WriteString(intro)
	for _, l := range All {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n%s\n", l.Title, paragraph(l.Inside), paragraph("**How it looks.** "+l.Looks))
		b.WriteString("| on a real system | shows |\n|---|---|\n")
		for _, t := range l.Tools {
			fmt.Fprintf(&b, "| `%s` | %s |\n", t.Command, t.Shows)
		}
		fmt.Fprintf(&b, "\n%s", paragraph("**What helps.** "+l.Cure))
		for _, p := range l.Plays {
			fmt.Fprintf(&b, "\n### `brownout learn %s`\n\n%s\n%s", p.Name, paragraph(p.Breaks+" "+p.So), paragraph("**The fix.** "+p.Fix))
			numbers := kept[p.Name]
			if m, ok := runs[p.Name]; ok {
				numbers = blockBegin + p.Name + " -->\n" + measured(m) + blockEnd
			}
			if numbers != "" {
				b.WriteString("\n" + numbers)
			}
		}
	}
	return b.String()
}

func paragraph(text string) string { return wrap(text, 112, "") }

// measured are the figures of a run, with how they came about.
func measured(m Measured) string {
	res, host := m.Result, m.Manifest.Host
	var b strings.Builder
	b.WriteString(markdown(figures(res)) + "\n")
	for _, line := range diagnoses(res) {
		fmt.Fprintf(&b, "- Diagnosis %s.\n", line)
	}
	fmt.Fprintf(&b, "- One run, verdict %s, on %d CPUs (%s), %s of memory, Linux %s.\n", res.Verdict,
		host.CPUs, strings.TrimSpace(host.CPUModel), quantity.Digits(float64(host.MemoryBytes)/(1<<30))+" GiB", kernel(host.Kernel))
	return b.String()
}

// kernel is a kernel's version without what its builder added.
func kernel(release string) string {
	v, _, _ := strings.Cut(release, "-")
	return v
}
