package scenarios

import (
	"fmt"
	"time"

	"brownout/internal/plan"
	"brownout/scenarios/internal/yamldoc"
)

// positionSpec returns a spec that decodes the probe for a replica's position, or the word none.
func positionSpec(position func() *plan.Position) *spec {
	sp := probeSpec("with `kind: exec` or `compose`, how brownout reads a replica's position: a number that grows "+
		"as the node applies the replicated log, and is equal on replicas that have caught up. The clients for "+
		"PostgreSQL, MySQL, Redis and etcd read it by default. Write `none` for a node without data, such as an "+
		"arbiter", func() *plan.Question { return &position().Question })
	sp.scalar = &scalarSpec{example: "none", set: func(text string) error {
		if text != "none" {
			return fmt.Errorf(`%q is neither none nor a probe such as {http: ":8080/status", field: applied_index}`, text)
		}
		*position() = plan.Position{None: true}
		return nil
	}}

	var delay, maxPause time.Duration
	sp.fields = append(sp.fields,
		field{"metric", false, lazyTextSpec("the Prometheus series that holds the position, with labels if the "+
			"metric has several series. It is read from `http`, or else from the node's `metrics`",
			"raft_applied_index", func() *string { return &position().Metric })},
		field{"unit", false, lazyTextSpec("what the probe's position counts, for the result (default entries)",
			"bytes", func() *string { return &position().Unit })},
		field{"delay", false, timeoutSpec("for a delayed replica, how long it waits before it applies an entry",
			&delay)},
		field{"max_pause", false, timeoutSpec("how long a working replica may make no progress, for example while "+
			"it receives a snapshot. It is added to the time after which a replica counts as stuck", &maxPause)},
	)

	var inherited plan.Position
	finishProbe := sp.afterDecode
	sp.beforeDecode = func(*yamldoc.Node) {
		inherited = *position()
		*position() = plan.Position{}
	}
	sp.afterDecode = func() (string, error) {
		path, err := finishProbe()
		if position().IsZero() { // A group that sets only its delay keeps the target's probe.
			*position() = inherited
		}
		position().Delay = delay
		position().MaxPause = maxPause
		return path, err
	}
	return sp
}
