package text

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// describePlannedLoad returns a line for each scheduled change of the load in a plan. A repeated change is listed once.
func describePlannedLoad(p *plan.Plan) (lines []string) {
	for _, e := range p.Load.Entries {
		if e.ID == plan.EntryID(e.ID) {
			lines = append(lines, fmt.Sprintf("%s  at %s for %s  %s",
				joinNonEmpty(" ", e.ID, e.Name), quantity.Duration(e.Start),
				quantity.Duration(e.End-e.Start), e.Text()))
		}
	}
	return lines
}

// describePlannedRepeat describes how often a plan repeats its timeline. It returns nil if the plan does not repeat.
func describePlannedRepeat(p *plan.Plan) []string {
	if p.Repeat == nil {
		return nil
	}
	interval := quantity.Spread{Mean: p.Repeat.Every, Dev: p.Repeat.Spread}
	return []string{fmt.Sprintf("%s, every %s", quantity.Plural(p.Repeat.Times, "time"), interval)}
}

// printLoadEntries prints each scheduled change of the load, with its verification and its recovery time.
func printLoadEntries(b *printer, r run.Result) {
	if len(r.LoadEntries) == 0 {
		return
	}
	b.WriteString("\nLoad entries\n")
	printWithRepetitions(b, r.LoadEntries, func(e run.LoadEntry) repetition {
		return repetition{e.ID, e.Label(), e.Verified == run.EffectVerified, e.End > e.Start, e.Recovery}
	}, func(e run.LoadEntry) {
		if e.End == e.Start {
			b.printf("  %s  not started\n      requested %s; %s\n", e.Label(), e.Requested, e.Why)
			return
		}
		b.printf("  %s %s for %s: %s\n", e.Label(), formatWithAtPrefix(e.Start), FormatDuration(e.End-e.Start),
			e.Requested)
		b.printf("      %s  recovery time: %s\n",
			b.withVerdictSymbol(string(e.Verified), EffectLabel(e.Verified)),
			formatRecoveryTime(run.Fault{Recovery: e.Recovery},
				r.Phases))
		b.printf("      %s\n", DescribeOfferedLoad(e))
	})
}

// DescribeOfferedLoad describes the load that was actually offered during a scheduled change of the load.
func DescribeOfferedLoad(e run.LoadEntry) string {
	var shares []string
	for _, s := range e.Shares {
		shares = append(shares, fmt.Sprintf("%s %.0f %%", s.Name, 100*s.Offered))
	}
	sent := ""
	if e.SentPerS < 0.97*e.OfferedPerS {
		sent = fmt.Sprintf("only %.0f/s were sent, the rest waited for a free client", e.SentPerS)
	}
	return joinNonEmpty("; ", e.Why, strings.Join(shares, ", "), sent)
}

func printLoadEntriesMarkdown(b *printer, entries []run.LoadEntry, phases []run.Phase) {
	if len(entries) == 0 {
		return
	}
	b.WriteString("\n## Load entries\n\n| entry | requested | measured | verified | recovery time |\n")
	b.WriteString("|---|---|---|---|---|\n")
	for _, e := range entries {
		b.printf("| %s | %s | %s | %s %s | %s |\n", e.Label(), e.Requested, DescribeOfferedLoad(e),
			VerdictSymbol(string(e.Verified)), e.Verified, formatRecoveryTime(run.Fault{Recovery: e.Recovery}, phases))
	}
}

// A repetition is one occurrence of a repeated fault, load change or action, reduced to the fields that the summary of
// all occurrences needs.
type repetition struct {
	id, label         string
	verified, started bool
	recoveryNS        int64 // recovery time in ns; -1 if the store never recovered
}

// printWithRepetitions prints each element of all, such as a fault, by calling show. After the last repetition of a
// repeated element, it prints a line that summarizes all of its repetitions.
func printWithRepetitions[T any](b *printer, all []T, toRepetition func(T) repetition, show func(T)) {
	for _, group := range groupRepetitions(all, func(e T) string { return toRepetition(e).id }) {
		var recoveries []int64
		var verified, started int
		for _, e := range group {
			r := toRepetition(e)
			if r.started {
				started++
			}
			if r.started && r.recoveryNS >= 0 {
				recoveries = append(recoveries, r.recoveryNS)
			}
			if r.verified {
				verified++
			}
			show(e)
		}
		n := len(group)
		if n == 1 {
			continue
		}
		mark := run.EffectVerified
		times := ""
		if verified < n {
			mark = run.EffectAbsent
		}
		slices.Sort(recoveries)
		if len(recoveries) > 0 {
			times = fmt.Sprintf("recovery time: median %s, max %s",
				FormatDuration(recoveries[len(recoveries)/2]), FormatDuration(recoveries[len(recoveries)-1]))
		}
		count := func(n int, what string) string {
			if n == 0 {
				return ""
			}
			return fmt.Sprintf("%d %s", n, what)
		}
		b.printf("  %s, all repetitions: %s\n", toRepetition(group[0]).label,
			b.withVerdictSymbol(string(mark), joinNonEmpty("; ",
				fmt.Sprintf("%d of %d verified", verified, n), count(n-started, "not started"), times,
				count(started-len(recoveries), "without recovery"))))
	}
}
