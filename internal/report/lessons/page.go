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

const intro = `# Eight causes of a slow store

<!-- Written by make lessons; change internal/report/lessons/catalog.go instead. -->

This page covers seven causes (culprits) of latency inside a replicated store, and an eighth downstream of it. Each
has a lesson: brownout starts three nodes, injects a fault, diagnoses it blind, and applies a fix under load.

    sudo brownout learn disk              # a lesson with explanations, 20 seconds
    sudo brownout learn disk-follower     # the same fault, masked by the quorum
    sudo brownout run lesson-disk-leader  # the same run as a test, with a verdict

Latency counts from when a request was due until its response arrived. Each table shows one run (n = 1), so compare
its rows with each other, not with another machine. A run is *inconclusive* if other processes kept the host busy or a
fault was not verified ([results.md](../reference/results.md)).
`

// Page returns docs/concepts/culprits.md. Plays without an entry in runs keep the figures of the old page.
func Page(old string, runs map[string]Measured) string {
	kept := map[string]string{}
	for _, m := range block.FindAllStringSubmatch(old, -1) {
		kept[m[1]] = m[0]
	}
	var b strings.Builder
	b.WriteString(intro)
	for _, l := range All {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n%s\n", l.Title, paragraph(l.Inside), paragraph("**Symptoms.** "+l.Looks))
		b.WriteString("| in production | shows |\n|---|---|\n")
		for _, t := range l.Tools {
			fmt.Fprintf(&b, "| `%s` | %s |\n", t.Command, t.Shows)
		}
		fmt.Fprintf(&b, "\n%s", paragraph("**Remedy.** "+l.Cure))
		for _, p := range l.Plays {
			fmt.Fprintf(&b, "\n### `brownout learn %s`\n\n%s\n%s",
				p.Name, paragraph(p.Breaks+" "+p.So), paragraph("**Fix.** "+p.Fix))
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
	res := m.Result
	host := m.Manifest.Host
	kernel, _, _ := strings.Cut(host.Kernel, "-") // without the builder's suffix
	var b strings.Builder
	b.WriteString(markdown(figures(res)) + "\n")
	for _, line := range diagnoses(res) {
		fmt.Fprintf(&b, "- Diagnosis %s.\n", line)
	}
	fmt.Fprintf(&b, "- One run, verdict %s, on %d CPUs (%s), %s of memory, Linux %s.\n", res.Verdict,
		host.CPUs, strings.TrimSpace(host.CPUModel), quantity.Digits(float64(host.MemoryBytes)/(1<<30))+" GiB", kernel)
	return b.String()
}
