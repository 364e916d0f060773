package disk

import (
	"testing"

	"brownout/internal/faultfs"
)

func TestHangBlocksTheProbeButNotItsControl(t *testing.T) {
	hang := func(blocked, control probeSamples, controlError string) hangSamples {
		return hangSamples{
			Op: faultfs.Fsync, ControlOp: faultfs.Write, Measured: 3 * sec, LastWindow: 2 * sec,
			Nodes: []hangNode{{Blocked: blocked, Control: control, ControlError: controlError}},
		}
	}
	running := probe(succeeded(1, ms))
	checkFault(t, judgeHang, nil, []row[hangSamples]{
		{"no effect", hang(running, running, ""), no("1 fsync of the probe returned").with(values{"returned": 1})},
		{
			"blocked for half of the time", hang(blockedFor(sec), running, ""),
			yes("fsync blocked for 1s; 1 write").with(values{"on_ns": int64(sec), "returned": 0, "others_n": 1}),
		},
		{"blocked for less", hang(blockedFor(999*ms), running, ""), no("for only 999ms")},
		{"blocked long before the measurement", hang(blockedFor(9*sec), running, ""), yes("blocked for 4s")},
		{"stalled control", hang(blockedFor(sec), blockedFor(sec), ""), no("the control write is blocked")},
		{"failed control", hang(blockedFor(sec), running, "EIO"), no("EIO")},
	})
}
