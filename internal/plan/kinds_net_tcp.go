package plan

// idleParam is the parameter that restricts a TCP fault to idle connections.
var idleParam = Param{
	Name: "idle", Type: Duration, Min: "200ms", Max: "3h",
	Doc: "only connections, old or new, that carry no packet for this long during the fault; keepalives count",
}

// netTCPKinds are the faults that break TCP connections or add competing flows to a link.
var netTCPKinds = []Kind{
	{
		Name: "net.reset", Doc: "reset the established TCP connections of a link",
		Providers: []string{"sock_diag"},
		Mechanism: "the kernel destroys the sender's sockets (SOCK_DESTROY of sock_diag): the sender gets an error, " +
			"and its peer an RST",
		Probe: "probe connections between the same network namespaces, which must end with ECONNRESET at the far " +
			"end, or be aborted if both directions are reset; and the nodes' connection tables, " +
			"in which no old connection may remain",
		SelectorForm: OnLinks, Instant: true, Params: []Param{
			{
				Name: "every", Type: Duration, Min: "10ms", Max: "10m",
				Doc: "interval between resets; default: a single reset",
			},
			idleParam,
		},
	},
	{
		Name: "net.halfopen", Doc: "blackhole established TCP connections, " +
			"so that neither end notices that they are broken",
		Providers: []string{"ebpf"},
		Mechanism: "an eBPF program at the switch ports drops the packets, in both directions, of those connections that were established when the fault began",
		Probe: "probe connections: those opened before the fault must carry no data and stay open, " +
			"while new ones and UDP must pass as requested; and the nodes' connection tables",
		SelectorForm: OnLinks, Params: []Param{
			{Name: "one_way", Type: Flag, Default: "false", Doc: "drop only packets in the direction from→to"},
			{
				Name: "new", Type: Word, Default: "pass", Words: []string{"pass", "drop"},
				Doc: "whether new connections succeed (pass) or not (drop)",
			},
			idleParam,
		},
	},
	{
		Name: "net.flood", Doc: "flood a link with real TCP and UDP flows that compete with the target's traffic",
		Providers: []string{"flows"},
		Mechanism: "a load process in a separate cgroup sends paced TCP and UDP through sockets in the nodes' " +
			"network namespaces",
		Probe: "the byte counters of the receiver's network device and of the switch, compared with the " +
			"baseline; UDP probes and the RTT of the nodes' connections show the impact on the target",
		SelectorForm: OnLinks, Params: []Param{
			{
				Name: "limit", Type: BitRate, Required: true, Min: "64kbit/s", Max: "10Gbit/s", Worse: HigherIsWorse,
				Doc: "total send rate per link, up to its capacity",
			},
			{Name: "flows", Type: Count, Default: "4", Min: "1", Max: "64", Doc: "TCP connections on each link"},
			{
				Name: "udp", Type: Percent, Default: "20%", Max: "100%",
				Doc: "share of the rate sent as UDP, which has no congestion control",
			},
		},
	},
}
