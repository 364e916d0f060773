package net

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/fault/evidencetest"
	"brownout/internal/run"
)

const (
	ms = time.Millisecond
	us = time.Microsecond
)

var (
	n1n2 = fault.Link{From: "n1", To: "n2"}
	n2n1 = fault.Link{From: "n2", To: "n1"}
)

// A row holds samples and their expected verdict.
type row[S any] struct {
	name    string
	samples S
	want    expectation
}

type expectation evidencetest.Want

func yes(why string) expectation { return expectation{Verdict: evidencetest.Yes, Why: why} }
func no(why string) expectation  { return expectation{Verdict: evidencetest.No, Why: why} }

func unknown(cause run.Cause, why string) expectation {
	return expectation{Verdict: evidencetest.Unknown, Cause: cause, Why: why}
}

func masked(why string) expectation { return unknown(run.CauseOtherFault, why) }

// tooShort expects the advice that the fault must last for this many seconds.
func tooShort(seconds int, why string) expectation {
	return unknown(run.CauseTooShort, why).with(run.MarkTooShort(nil, time.Duration(seconds)*time.Second))
}

func (e expectation) with(values map[string]any) expectation {
	e.Values = values
	return e
}

// checkRows judges each row's samples after a round trip through JSON, in which a failing live test prints them.
func checkRows[S any](
	t *testing.T, judge func(S, fault.Dose) (fault.Reading, fault.Answer, error), d fault.Dose, rows []row[S],
) {
	t.Helper()
	for _, r := range rows {
		t.Run(r.name, func(t *testing.T) {
			encoded, err := json.Marshal(r.samples)
			if err != nil {
				t.Fatal(err)
			}
			var samples S
			if err := json.Unmarshal(encoded, &samples); err != nil {
				t.Fatal(err)
			}

			reading, answer, err := judge(samples, d)
			evidencetest.Want(r.want).Check(t, reading, answer, err)
		})
	}
}

func checkHealRows[S any](t *testing.T, judge func(S) (fault.Reading, fault.Answer, error), rows []row[S]) {
	t.Helper()
	checkRows(t, func(s S, _ fault.Dose) (fault.Reading, fault.Answer, error) { return judge(s) }, nil, rows)
}

// changed returns the samples after a change.
func changed[S any](samples S, change func(*S)) S {
	change(&samples)
	return samples
}

func repeat[T any](n int, value T) []T { return slices.Repeat([]T{value}, n) }

// busyWakeups returns the wake-up latencies of a host that is usually late by 1ms.
func busyWakeups() []time.Duration { return append(make([]time.Duration, 20), repeat(80, ms)...) }

func somePassedCheck() passedCheck {
	return passedCheck{Values: map[string]any{"percent": 5.0}, Why: "verified"}
}
