package catalog

import (
	"context"

	"brownout/checker"
	"brownout/internal/history"
)

// Tool is the workload of a load tool. It is not in [Workloads]: brownout observes its operations and generates none.
const Tool = "command"

// Operations of a load tool.
const (
	Request history.Kind = "request"
	// IntervalMean stands for one request of an interval summary. Its latency is the interval's mean, and its
	// client is the interval's number.
	IntervalMean history.Kind = "interval_mean"
)

var loadTool = Workload{
	Name:    Tool,
	Ops:     []string{string(Request), string(IntervalMean)},
	Checker: func() Checker { return unchecked{} },
}

// unchecked is the [Checker] of operations whose keys and values are unknown.
type unchecked struct{}

func (unchecked) Add(*history.Op)                                        {}
func (unchecked) Check(context.Context, checker.Options) (Report, error) { return Report{}, nil }
func (unchecked) Close()                                                 {}
