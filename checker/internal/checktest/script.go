// Package checktest builds and checks the histories of checker tests.
package checktest

import (
	"strings"
	"testing"
	"time"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// AppendOp appends an operation on the key k0 to a history. Times are in milliseconds.
func AppendOp[S ~[]history.Op](
	s *S, kind history.Kind, from, to int64, outcome history.Outcome, request, reply any,
) *history.Op {
	encode := func(v any) history.Data {
		if v == nil {
			return ""
		}
		return payload.Encode(v)
	}
	*s = append(*s, history.Op{
		ID: int64(len(*s) + 1), Key: "k0", Kind: kind, Outcome: outcome, Node: "n1", Call: from * 1e6, Return: to * 1e6,
		Data: history.Payload(kind, encode(request), encode(reply)),
	})
	return &(*s)[len(*s)-1]
}

// RunChecker runs checker c on a history. It returns the findings and a summary, which lists the label of each
// violation and "undecided" for each inconclusive check.
func RunChecker(t testing.TB, s []history.Op, c checker.Checker) (report []checker.Finding, summary string) {
	t.Helper()
	defer c.Close()
	for i := range s {
		c.Add(&s[i])
	}
	report, err := c.Findings(t.Context(), checker.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for _, check := range report {
		label, _, _ := strings.Cut(check.Why, ":")
		switch check.Verdict {
		case checker.OK:
		case checker.NotChecked:
			if check.Main {
				found = append(found, "undecided")
			}
		case checker.Illegal:
			found = append(found, label)
			if ops := check.Conflicts[0].Ops; len(ops) == 0 || len(ops) > 4 {
				t.Errorf("%s is explained by the operations %v, want 1 to 4", label, ops)
			}
		default:
			found = append(found, "undecided")
		}
	}
	return report, strings.Join(found, ", ")
}

// Benchmark measures how long a checker takes per million events. s must be a correct history with the given number of
// events.
func Benchmark(b *testing.B, s []history.Op, open func() checker.Checker, events int) {
	for b.Loop() {
		if report, got := RunChecker(b, s, open()); got != "" {
			b.Fatalf("%+v", report)
		}
	}
	b.ReportMetric(float64(b.Elapsed())/float64(time.Second)/float64(b.N)*1e6/float64(events), "s/Mevents")
}
