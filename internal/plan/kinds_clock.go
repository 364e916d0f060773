package plan

// clockKinds are the faults of clocks.
var clockKinds = []Kind{
	{
		Name: "clock.offset", Doc: "restart a node with its monotonic and boot clocks shifted, as after a reboot or on a restored machine",
		Providers: []string{"timens"},
		Mechanism: "a time namespace (Linux 6.3). A process gets its clocks when it starts, so the node is " +
			"killed and restarted when the fault begins and again when it ends. " +
			"It shifts CLOCK_MONOTONIC (with its RAW and COARSE variants), CLOCK_BOOTTIME and /proc/uptime. It does " +
			"not shift CLOCK_REALTIME, the time of day, so timestamps and expiry dates stay correct",
		Probe: "the clocks that kvserver reports on its admin socket, compared with the host's; " +
			"for other targets, the offset that the kernel reports for each of the node's processes",
		Where: OnNodes, Params: []Param{
			{
				Name: "add", Type: Duration, Required: true, Min: "1ms", Max: "876000h", Worse: Higher,
				Doc: "clock offset; with direction: back at most the host's uptime",
			},
			{Name: "direction", Type: Word, Default: "forward", Words: []string{"forward", "back"}, Doc: "forward sets the clocks ahead, back sets them behind"},
		},
	},
	{
		Name: "clock.skew", Doc: "skew the wall clock of a running node: by a fixed offset, or with a drift",
		Providers: []string{"agent"},
		Asks:      "/fault/clock", Instead: "clock.offset restarts any program with its monotonic clock shifted by add",
		Mechanism: "a hook in the target: kvserver's wall clock, which its TIME and INFO commands and the leases of " +
			"`reads: lease` use. Raft's timers use the monotonic clock and are not affected. Neither is code that " +
			"reads the time of day from the kernel: that clock belongs to the whole host and is never changed",
		Probe: "the TIME command, sent from the clients' namespace and compared with the host's clock, " +
			"within half a round trip",
		Where: OnNodes, OneOf: []string{"add", "rate"}, Params: []Param{
			{Name: "add", Type: Duration, Min: "1ms", Max: "876000h", Worse: Higher, Doc: "clock offset"},
			{
				Name: "rate", Type: Percent, Min: "0.01%", Max: "1000%",
				Worse: Higher, Doc: "drift, as a share of elapsed time; with direction: back below 100%",
			},
			{Name: "direction", Type: Word, Default: "forward", Words: []string{"forward", "back"}, Doc: "back sets the clock back, or makes it run slow"},
		},
	},
}
