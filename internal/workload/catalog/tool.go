package catalog

import "brownout/internal/history"

// Tool is the workload of a load tool. It is not in [Workloads]: brownout observes its operations and generates none.
const Tool = "command"

var loadTool = Workload{
	Name: Tool,
	Ops:  []string{string(history.ToolRequest), string(history.IntervalMean)},
}
