package plan

// idleParam is the parameter that restricts a TCP fault to idle connections.
var idleParam = Param{
	Name: "idle", Type: Duration, Min: "200ms", Max: "3h",
	Doc: "makes the fault break a connection only once that connection has carried no packet for this long, as a " +
		"firewall's idle timeout does. The time counts only while the fault is active, and connections that are " +
		"opened during the fault are affected too. A TCP keepalive counts as a packet",
}

// netTCPKinds are the faults that break TCP connections or add competing flows to a link.
var netTCPKinds = []Kind{
	{
		Name: "net.reset", Doc: "reset the established TCP connections of a link",
		Subsystem: SubsystemNetwork,
		Effects:   always(AltersPackets | ResetsConnections),
		Advice:    netAdvice,
		Check:     checkIdleTimeout,
		Providers: []Provider{{Name: "sock_diag", Needs: "`CONFIG_INET_DIAG_DESTROY`"}},
		Mechanism: "brownout has the kernel destroy the sockets on the `from` side of the link (SOCK_DESTROY). " +
			"The program on that side gets an error, and the other side gets a TCP reset (RST)",
		Probe: "brownout opens test connections over the link. On the `to` side, they must fail with ECONNRESET. " +
			"If the fault also selects the opposite direction, that side's own socket is destroyed too, so it " +
			"may report an aborted connection instead. Without `idle`, none of the nodes' old connections that the " +
			"fault selects may remain open",
		SelectorForm: OnLinks, Instant: true, Params: []Param{
			{
				Name: "every", Type: Duration, Min: "10ms", Max: "10m",
				Doc: "the time between two resets. By default, the connections are reset only once",
			},
			idleParam,
		},
	},
	{
		Name: "net.halfopen", Doc: "silently drop all packets of established TCP connections",
		Subsystem: SubsystemNetwork,
		Effects:   blackHoleEffects,
		Advice:    netAdvice,
		Check:     checkIdleTimeout,
		Providers: []Provider{providerEBPF},
		Mechanism: "An eBPF program in the virtual switch between the nodes drops the packets of the connections " +
			"that were open when the fault began. It drops them in both directions unless you set `one_way`, and " +
			"neither end is told that its connection is broken",
		Probe: "Test connections that brownout opened before the fault must stay open but carry no data. " +
			"New connections must behave as `new` says. brownout also inspects the " +
			"nodes' own connections. With `idle`, it checks only that silent test connections break and busy ones " +
			"do not",
		SelectorForm: OnLinks, Params: []Param{
			{
				Name: "one_way", Type: Flag, Default: "false",
				Doc: "if true, only packets from the `from` nodes to the `to` nodes are dropped",
			},
			{
				Name: "new", Type: Word, Default: "pass", Words: []string{"pass", "drop"},
				Doc: "what happens to connections that are opened during the fault. With `pass` they work, and " +
					"with `drop` their packets are dropped too",
			},
			idleParam,
		},
	},
	{
		Name: "net.flood", Doc: "flood a link with TCP and UDP traffic that competes with the target's",
		Subsystem: SubsystemNetwork,
		Advice:    netAdvice,
		Culprit:   "network",
		Providers: []Provider{{Name: "flows"}},
		Mechanism: "A separate process sends real TCP and UDP traffic over the link at a steady rate. It uses " +
			"the nodes' network interfaces, but runs outside their cgroups",
		Probe: "brownout compares the bytes that the receiver's interface counts with those before the fault. To " +
			"show the impact on the target, it also sends UDP test packets and reads the round-trip time of the " +
			"nodes' connections",
		SelectorForm: OnLinks, Params: []Param{
			{
				Name: "limit", Type: BitRate, Required: true, Min: "64kbit/s", Max: "10Gbit/s", Worse: HigherIsWorse,
				Doc: "the total rate at which the flood is sent over each link, as far as the link can carry it",
			},
			{
				Name: "flows", Type: Count, Unit: NoUnit, Default: "4", Min: "1", Max: "64",
				Doc: "the number of TCP connections that the flood uses on each link",
			},
			{
				Name: "udp", Type: Percent, Default: "20%", Max: "100%",
				Phrase: "%s of the flood as UDP",
				Doc: "the percentage of the flood that is sent as UDP. Unlike TCP, UDP does not slow down when " +
					"the link is congested",
			},
		},
	},
}
