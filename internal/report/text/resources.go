package text

import (
	"fmt"
	"strings"

	"brownout/internal/run"
)

// ResourceName returns the name of a resource and where it applies.
func ResourceName(r run.Resource) string {
	const most = 6
	if len(r.Nodes) > most {
		return fmt.Sprintf("%s on %s and %d more", r.Name, strings.Join(r.Nodes[:most], ", "), len(r.Nodes)-most)
	}
	return r.Name + " on " + strings.Join(r.Nodes, ", ")
}

// resources prints each limit and link delay of the baseline with its verification.
func resources(b *printer, r run.Result) {
	if len(r.Resources) > 0 {
		b.WriteString("\nResources\n")
	}
	for _, x := range r.Resources {
		verdict := "not verified"
		if x.Verified == run.BitYes {
			verdict = "verified"
		}
		b.printf("  %s\n      %s: %s\n", b.marked(string(x.Verified), ResourceName(x)), verdict, x.Why)
	}
}

// resourcesPage is the part of summary.md about resources.
func resourcesPage(b *printer, r run.Result) {
	if len(r.Resources) > 0 {
		b.WriteString("\n## Resources\n\n| resource | verified | measurement |\n|---|---|---|\n")
	}
	for _, x := range r.Resources {
		b.printf("| %s | %s %s | %s |\n", ResourceName(x), Mark(string(x.Verified)), x.Verified, x.Why)
	}
}
