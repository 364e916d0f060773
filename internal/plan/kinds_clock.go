package plan

// clockKinds are the faults of clocks.
var clockKinds = []Kind{
	{
		Name: "clock.offset", Doc: "restart a node with its monotonic and boot clocks shifted, as after a reboot or on a restored machine",
		Providers: []string{"timens"},
		Mechanism: "a time namespace (Linux 6.3). A process gets its clocks when it starts, so the node is killed and restarted when the fault begins and again when it ends. The kernel can shift neither the time of day nor the clocks of a running process",
		Probe: "the clocks that kvserver reads and reports on its admin socket, compared with the host's; " +
			"for other targets, the offset that the kernel reports for each of the node's processes",
		Where: OnNodes, Params: []Param{
			{Name: "add", Type: Duration, Required: true, Min: "1ms", Max: "876000h", Worse: Higher, Doc: "how far the node's clocks are shifted; with direction: back at most the host's uptime"},
			{Name: "direction", Type: Word, Default: "forward", Words: []string{"forward", "back"}, Doc: "forward sets the clocks ahead, back sets them behind"},
		},
	},
	{
		Name: "clock.skew", Doc: "set a node's wall clock wrong while the node runs: off by a fixed time, or running fast or slow",
		Providers: []string{"agent"},
		Asks:      "/fault/clock", Instead: "clock.offset restarts any program with its monotonic clock shifted by add",
		Mechanism: "a hook in the target: kvserver's wall clock, which its TIME and INFO commands and the leases of `reads: lease` use. Raft's timers use the monotonic clock and stay right. Code that asks the kernel for the time of day gets the right time, too: that clock belongs to the whole host and is never changed",
		Probe:     "the TIME command, sent from the clients' namespace, compared with the host's clock; half a round trip is allowed for",
		Where:     OnNodes, OneOf: []string{"add", "rate"}, Params: []Param{
			{Name: "add", Type: Duration, Min: "1ms", Max: "876000h", Worse: Higher, Doc: "how far the clock jumps"},
			{Name: "rate", Type: Percent, Min: "0.01%", Max: "1000%", Worse: Higher, Doc: "time that the clock gains or loses, as a share of the time that passes; with direction: back below 100%"},
			{Name: "direction", Type: Word, Default: "forward", Words: []string{"forward", "back"}, Doc: "back sets the clock back, or makes it run slow"},
		},
	},
}
