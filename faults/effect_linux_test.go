package faults_test

import (
	"cmp"
	"strings"
	"time"

	"brownout/faults"
)

// A criterion returns the condition that a measurement of a kind of fault must meet. Accuracy tests use
// [withinTolerance], and live tests use [showsEffect].
type criterion func(kind string) func(measureResult) bool

func withinTolerance(string) func(measureResult) bool { return measureResult.isVerified }

// showsEffect requires only what a busy host cannot prevent. Such a host lengthens delays and lowers rates, so a delay
// has only a lower bound, and a rate only an upper one.
func showsEffect(kind string) func(measureResult) bool {
	if kind == "code.delay" { // its meter calls a longer delay inconclusive
		return func(r measureResult) bool { return r.atLeast("p50_ns", requestedDelay(r.params)) }
	}
	return func(r measureResult) bool { return r.isConclusive() && r.meetsBoundOf(kind) }
}

// boundMargin loosens each bound, because a meter estimates its value and subtracts a noisy baseline. A fault of half
// the requested intensity still misses the bound.
const boundMargin = 0.7

func (r measureResult) value(key string) float64 { return faults.Dose(r.Values).Float(key) }

func (r measureResult) atLeast(key string, bound float64) bool {
	return r.value(key) > 0 && r.value(key) >= bound*boundMargin
}

func (r measureResult) atMost(key string, bound float64) bool {
	return r.value(key) > 0 && r.value(key) <= bound/boundMargin
}

// requestedDelay returns a fault's delay in nanoseconds. For a trace, which must begin with its shortest delay, it
// returns that delay.
func requestedDelay(d faults.Dose) float64 {
	first, _, _ := strings.Cut(d.String("trace"), ",")
	shortest, _ := time.ParseDuration(first) // 0 without a trace
	return cmp.Or(d.Float("add_ns"), d.Float("each_ns"), float64(shortest))
}
