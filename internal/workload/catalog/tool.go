package catalog

import (
	"context"

	"brownout/checker"
	"brownout/internal/history"
)

// Tool is the workload of a load tool. It is not in [Workloads]: brownout observes its operations and generates none.
const Tool = "command"

var loadTool = Workload{
	Name:    Tool,
	Ops:     []string{string(history.ToolRequest), string(history.IntervalMean)},
	Checker: func() Checker { return unchecked{} },
}

// unchecked is the [Checker] of operations whose keys and values are unknown.
type unchecked struct{}

func (unchecked) Add(*history.Op)                                        {}
func (unchecked) Check(context.Context, checker.Options) (Report, error) { return Report{}, nil }
func (unchecked) Close()                                                 {}
