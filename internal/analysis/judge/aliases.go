package judge

import (
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/record"
)

// Commands and campaigns use these parts of the judge by themselves.
type (
	Options      = checkers.Options
	CheckerInput = checkers.Input
	Deadline     = record.Deadline
)

var (
	Checkers           = checkers.ByWorkload
	CheckHistory       = checkers.CheckHistory
	ConsistencyVerdict = checkers.ConsistencyVerdict
	ParseAssumptions   = checkers.ParseAssumptions
	NewDeadline        = record.NewDeadline
)
