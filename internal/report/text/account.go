package text

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// requestTime prints where a request's time went in the first account, beside the reference in the second.
func requestTime(b *printer, accounts []run.Account) {
	a := accounts[0]
	if len(a.Parts) == 0 {
		return
	}
	source := "estimated from kernel data"
	if a.Source == run.FromStages {
		source = "from trace records and kernel data"
	}
	b.printf("\nMean time of %s, %s to %s, %s\n",
		cmp.Or(a.Of, "requests"), At(a.Start), At(a.End), source)
	for _, p := range a.Parts {
		if p.Share < 0.005 {
			continue
		}
		where := strings.TrimSuffix(p.Node+" to "+p.Peer, " to ")
		b.printf("  %-14s %-12s %8s %4.0f %%", p.State, where, quantity.Time(int64(p.NS)), 100*p.Share)
		if len(accounts) > 1 {
			before := 0.0
			for _, x := range accounts[1].Parts {
				if x.State == p.State {
					before += x.NS
				}
			}
			b.printf("   reference %s", quantity.Time(int64(before)))
		}
		b.WriteByte('\n')
	}
	if len(accounts) > 1 {
		b.printf("  reference: %s to %s\n", At(accounts[1].Start), At(accounts[1].End))
	}
}

// threadTime prints a row for each node, and a column for each state that was measured.
func threadTime(b *printer, a run.Account) {
	if len(a.Nodes) == 0 {
		return
	}
	states := slices.DeleteFunc(slices.Clone(run.States), func(s run.State) bool {
		return !slices.ContainsFunc(a.Nodes, func(n run.NodeAccount) bool { return n.Time[s] >= 0.0005 })
	})
	width := 0
	for _, n := range a.Nodes {
		width = max(width, len(n.Node))
	}
	b.printf("\nThread time, in %% of one thread\n  %*s", width, "")
	for _, s := range states {
		b.printf("  %6s", s)
	}
	b.WriteString("  saturated\n")
	for _, n := range a.Nodes {
		b.printf("  %-*s", width, n.Node)
		for _, s := range states {
			cell := "?"
			if v, measured := n.Time[s]; measured {
				cell = fmt.Sprintf("%.1f", 100*v)
			}
			b.printf("  %*s", max(len(s), 6), cell)
		}
		b.printf("  %s\n", cmp.Or(strings.Join(n.Saturated, ", "), "-"))
	}
}

// mostLinks is how many links are printed, the slowest first.
const mostLinks = 6

func links(b *printer, a run.Account) {
	if len(a.Links) == 0 {
		return
	}
	all := slices.SortedStableFunc(slices.Values(a.Links), func(x, y run.LinkAccount) int {
		return cmp.Or(cmp.Compare(y.Loss, x.Loss), cmp.Compare(y.Delay+y.Queue, x.Delay+x.Queue))
	})
	shown := all[:min(len(all), mostLinks)]
	width := 0
	for _, l := range shown {
		width = max(width, len(l.Node+" to "+l.Peer))
	}
	b.printf("\n%-*s %8s %8s %8s\n", width+2, "Links", "RTT", "queue", "loss")
	for _, l := range shown {
		b.printf("  %-*s %8s %8s %6.1f %%\n",
			width, l.Node+" to "+l.Peer, quantity.Time(int64(l.Delay)), quantity.Time(int64(l.Queue)), 100*l.Loss)
	}
	if more := len(all) - mostLinks; more > 0 {
		b.printf("  and %d faster ones\n", more)
	}
}
