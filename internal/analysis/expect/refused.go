package expect

import (
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// wereMostRefused reports whether an upper limit on latency is missed because most requests got a quick error. The
// errors that the scenario allows do not count.
func (e *evaluation) wereMostRefused(m metric.Measurement) bool {
	isUpperLimit := e.expr.Cmp[0] == '<'
	if !isUpperLimit || m.Requests < minOpsPerMeasurement || 2*m.Refused <= m.Requests {
		return false
	}

	var allowed int64
	for _, limit := range e.source.ErrorLimits {
		allowed = max(allowed, e.errorsAllowedBy(limit))
	}
	return 2*(m.Refused-allowed) > m.Requests
}

// errorsAllowedBy returns the number of errors among the expectation's requests that a limit on errors covers. A limit
// that was missed allows none.
func (e *evaluation) errorsAllowedBy(limit metric.Condition) int64 {
	if Eval(Expression{Kind: Comparison, Condition: limit}, e.source).Verdict != run.Pass {
		return 0
	}

	shared := limit.Query
	if shared.Op == metric.AllOps {
		shared.Op = e.expr.Op
	}
	if shared.Shard == "" {
		shared.Shard = e.expr.Shard
	}
	isOtherKind := e.expr.Op != metric.AllOps && e.expr.Op != shared.Op
	isOtherShard := e.expr.Shard != "" && e.expr.Shard != shared.Shard
	if isOtherKind || isOtherShard {
		return 0
	}

	own, _ := e.expr.Spans(e.source)
	limited, _ := limit.Spans(e.source)
	return int64(shared.MeasureOver(e.source, metric.SamplePolicy{}, metric.Intersect(own, limited), "").Value)
}
