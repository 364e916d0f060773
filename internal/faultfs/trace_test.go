package faultfs

import (
	"testing"
	"time"
)

func TestTraceWithAnIntervalFollowsTheTimeAcrossChangesOfRules(t *testing.T) {
	const ms = time.Millisecond
	delay := Delay{Trace: []time.Duration{5 * ms, 9 * ms}, TraceInterval: time.Second, ID: 1}
	rules := Rules{Delay: map[Op][]Delay{Fsync: {delay}}}

	var e *Engine
	for _, step := range []struct{ now, want time.Duration }{
		{7500 * ms, 5 * ms}, {8499 * ms, 5 * ms}, {8500 * ms, 9 * ms}, {8501 * ms, 9 * ms}, {9500 * ms, 5 * ms},
	} {
		var err error
		if e, err = NewEngine(rules, e); err != nil {
			t.Fatal(err)
		}
		e.StartTraces(step.now)

		if got := e.Decide(Fsync, 0, step.now).Delay; got != step.want {
			t.Errorf("%v at %v, want %v", got, step.now, step.want)
		}
	}
}
