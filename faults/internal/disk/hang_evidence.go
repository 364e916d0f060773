package disk

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
)

// minBlockedFraction is the fraction of a measurement for which a probe's operation must have been blocked.
const minBlockedFraction = 0.5

// A hangSamples value holds the probes of disk.hang.
type hangSamples struct {
	Op, ControlOp faultfs.Op
	Measured      time.Duration // the total length of the measurements
	LastWindow    time.Duration // the length of the latest measurement
	Nodes         []hangNode
}

// A hangNode holds one node's probe that must block, and its control, which must not.
type hangNode struct {
	Blocked, Control probeSamples
	ControlError     string // the error that stopped the control, if any
}

// judgeHang checks that each node's probe is blocked, while its control completes operations.
func judgeHang(s hangSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var deviations []string
	var returned, controlOps int
	minBlocked := s.Measured + time.Second
	for _, n := range s.Nodes {
		returned += len(n.Blocked.Ops)
		controlOps += len(n.Control.Ops)
		minBlocked = min(minBlocked, n.Blocked.InFlight)
		deviations = append(deviations, s.deviationsOf(n)...)
	}

	values := map[string]any{"on_ns": int64(minBlocked), "returned": returned, "others_n": controlOps}
	if deviations != nil {
		return fault.AnswerNo(values, "%s", strings.Join(deviations, "; "))
	}
	return fault.AnswerYes(values, "%s blocked for %s; %s of the control probe completed", opName(s.Op),
		fault.FormatDuration(minBlocked), formatOpCount(controlOps, s.ControlOp))
}

func (s hangSamples) deviationsOf(n hangNode) (all []string) {
	p := n.Blocked
	switch {
	case len(p.Ops) > 0:
		all = append(all, fmt.Sprintf("%s: %s of the probe returned", p.Node, formatOpCount(len(p.Ops), s.Op)))
	case p.InFlight < scale(s.LastWindow, minBlockedFraction):
		all = append(all, fmt.Sprintf("%s: the probe's %s was blocked for only %s", p.Node, opName(s.Op),
			fault.FormatDuration(p.InFlight)))
	}

	if n.ControlError != "" || len(n.Control.Ops) == 0 {
		all = append(all, fmt.Sprintf("%s: the control %s is blocked, too (for %s, %s)", p.Node, s.ControlOp,
			fault.FormatDuration(n.Control.InFlight), cmp.Or(n.ControlError, "no error")))
	}
	return all
}
