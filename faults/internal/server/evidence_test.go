package server

import (
	"slices"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/fault/evidencetest"
	"brownout/internal/run"
)

const ms, us = time.Millisecond, time.Microsecond

type values = map[string]any

// A row holds samples and their expected verdict.
type row[S any] struct {
	name    string
	samples S
	want    expected
}

type expected evidencetest.Want

func yes(why string) expected { return expected{Verdict: evidencetest.Yes, Why: why} }
func no(why string) expected  { return expected{Verdict: evidencetest.No, Why: why} }

func unknown(c run.Cause, why string) expected {
	return expected{Verdict: evidencetest.Unknown, Cause: c, Why: why}
}

func (e expected) with(v values) expected {
	e.Values = v
	return e
}

func (e expected) because(c run.Cause) expected {
	e.Cause = c
	return e
}

func checkFault[S any](
	t *testing.T, judge func(S, fault.Dose) (fault.Reading, fault.Answer, error), d fault.Dose, rows []row[S],
) {
	t.Helper()
	checkRows(t, func(s S) (fault.Reading, fault.Answer, error) { return judge(s, d) }, rows)
}

func checkRows[S any](t *testing.T, judge func(S) (fault.Reading, fault.Answer, error), rows []row[S]) {
	t.Helper()
	for _, tt := range rows {
		t.Run(tt.name, func(t *testing.T) {
			r, a, err := judge(tt.samples)
			evidencetest.Want(tt.want).Check(t, r, a, err)
		})
	}
}

// at returns a time that is d after an arbitrary start.
func at(d time.Duration) time.Time { return time.Unix(0, 0).Add(d) }

func repeat(n int, d time.Duration) []time.Duration { return slices.Repeat([]time.Duration{d}, n) }
