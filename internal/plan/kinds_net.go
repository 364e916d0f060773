package plan

var netAdvice = Advice{NoAffectedCall: "select links, a port and a protocol that the target uses"}

// netKinds are the network faults that act on packets.
var netKinds = []Kind{
	{
		Name: "net.delay", Doc: "add latency to every packet in one direction of a link",
		Subsystem: SubsystemNetwork,
		Effects:   always(AltersPackets),
		Check:     checkNetDelay,
		Advice:    netAdvice,
		Culprit:   "network",
		Providers: []Provider{providerWire, providerNetem},
		Mechanism: "An eBPF program redirects the link's packets to brownout's link emulator, which holds each " +
			"packet for the length of the delay",
		Probe:        linkReadBackNote + "times how long it held each of the target's packets",
		SelectorForm: OnLinks, OneOf: []string{"add", "trace"}, Params: []Param{
			{
				Name: "add", Type: Duration, Min: "10us", Max: "60s", Worse: HigherIsWorse,
				Doc: "the latency that is added to each packet, in one direction",
			},
			{
				Name: "jitter", OnlyWith: []string{"add"}, Type: Duration, Max: "60s", Worse: HigherIsWorse,
				Doc: "the amount by which the delay varies at random around `add`. `dist` selects the " +
					"distribution. It can be at most `add`, except with `dist: pareto`",
			},
			{
				Name: "dist", OnlyWith: []string{"jitter"}, Type: Word, Default: "uniform",
				Words: []string{"uniform", "normal", "pareto"},
				Doc: "the distribution of the delays. With `uniform`, they lie evenly within `add` ± `jitter`. " +
					"With `normal` and `pareto`, `jitter` is their standard deviation. With `pareto`, a few " +
					"delays are far above `add`, and none is more than 0.58 times `jitter` below it",
			},
			{
				Name: "corr", OnlyWith: []string{"jitter"}, Type: Percent, Max: "99%",
				Phrase: "correlation %s",
				Doc:    "how strongly the jitter of a packet correlates with the jitter of the next packet",
			},
			{
				Name: "order", Type: Word, Default: "free", Words: []string{"free", "keep"},
				Doc: "whether jitter or a trace may change the order of packets. With `free`, a packet can " +
					"overtake an earlier one. With `keep`, packets stay in order. A trace that is replayed by time " +
					"has the default `keep`",
			},
			{
				Name: "trace", Type: Durations, Min: "10us", Max: "60s",
				Doc: "a list of recorded delays to use instead of `add`. Each packet gets the next delay, and " +
					"the list repeats when it ends. Write `@FILE` to read a file. A file with times is replayed " +
					"by those times",
			},
		},
	},
	{
		Name: "net.loss", Doc: "drop packets in one direction of a link",
		Subsystem: SubsystemNetwork,
		Effects:   packetLossEffects,
		Advice:    netAdvice,
		Culprit:   "network",
		Check:     checkNetLoss,
		Providers: []Provider{providerWire, providerNetem},
		Mechanism: "brownout's link emulator decides for each packet whether to drop it. The random choices of " +
			"one link are independent of those of other links",
		Probe:        linkReadBackNote + "counts the target's packets that it dropped",
		SelectorForm: OnLinks, OneOf: []string{"percent", "to_bad", "every", "first"}, Params: []Param{
			{
				Name: "percent", Type: Percent, Min: "0.01%", Max: "100%",
				Phrase: "%s of packets",
				Worse:  HigherIsWorse,
				Doc: "the average percentage of packets to drop. Each packet is dropped independently of the " +
					"others, unless you set `burst`",
			},
			{
				Name: "burst", OnlyWith: []string{"percent"}, Type: Count, Unit: "packets", Min: "2", Max: "10k",
				Doc: "makes packets get lost in bursts, and sets the average number of packets in a burst. " +
					"`percent` still sets the overall loss",
			},
			{
				Name: "to_bad", Needs: "to_good", Type: Percent, Min: "0.001%", Max: "100%", Worse: HigherIsWorse,
				Phrase: "bad state begins at %s of packets",
				Doc: "makes the link alternate between a good and a bad state, each with its own loss rate (the " +
					"Gilbert-Elliott model). The value is the probability, for each packet, that the link " +
					"switches from the good state to the bad one. Use it with `to_good`, instead of `percent`",
			},
			{
				Name: "to_good", OnlyWith: []string{"to_bad"}, Type: Percent, Min: "0.001%", Max: "100%",
				Phrase: "bad state ends at %s of packets",
				Doc: "the probability, for each packet, that the link switches from the bad state back to the " +
					"good state. Use it with `to_bad`",
			},
			{
				Name: "bad", OnlyWith: []string{"to_bad"}, Type: Percent, Max: "100%",
				Phrase: "%s of packets in the bad state",
				Doc: "the percentage of packets to drop while the link is in the bad state that `to_bad` " +
					"describes (default 100%)",
			},
			{
				Name: "good", OnlyWith: []string{"to_bad"}, Type: Percent, Max: "100%",
				Phrase: "%s of packets in the good state",
				Doc: "the percentage of packets to drop while the link is in the good state that `to_bad` " +
					"describes (default 0%)",
			},
			{
				Name: "every", Type: Count, Unit: "packets", Min: "2", Max: "1M",
				Doc: "drops packets at regular intervals instead of at random. For example, 10 drops every " +
					"tenth packet",
			},
			{
				Name: "first", Type: Count, Unit: "packets", Min: "1", Max: "1M",
				Doc: "drops this many packets on each link when the fault begins, and no later ones",
			},
		},
	},
	{
		Name: "net.duplicate", Doc: "duplicate packets in one direction of a link",
		Subsystem:    SubsystemNetwork,
		Effects:      always(AltersPackets),
		Advice:       netAdvice,
		Culprit:      "network",
		Providers:    []Provider{providerWire, providerNetem},
		Mechanism:    "brownout's link emulator sends a copy of a packet directly after the original",
		Probe:        linkReadBackNote + "counts the target's packets that it duplicated",
		SelectorForm: OnLinks, Params: []Param{
			{
				Name: "percent", Type: Percent, Required: true, Min: "0.01%", Max: "100%", Worse: HigherIsWorse,
				Phrase: "%s of packets",
				Doc:    "the percentage of packets to duplicate",
			},
		},
	},
	{
		Name: "net.reorder", Doc: "reorder packets in one direction of a link",
		Subsystem: SubsystemNetwork,
		Effects:   always(AltersPackets),
		Advice:    netAdvice,
		Culprit:   "network",
		Check:     checkPacketsArrive,
		Providers: []Provider{providerWire, providerNetem},
		Mechanism: "brownout's link emulator delays packets by `add`, but lets some of them pass at once. " +
			"Those packets overtake the delayed ones",
		Probe:        linkReadBackNote + "counts the target's packets that it reordered",
		SelectorForm: OnLinks, Params: []Param{
			{
				Name: "percent", Type: Percent, Required: true, Min: "0.1%", Max: "90%",
				Phrase: "%s of packets",
				Worse:  HigherIsWorse,
				Doc:    "the percentage of packets that skip the delay, and so overtake other packets",
			},
			{
				Name: "add", Type: Duration, Required: true, Min: "100us", Max: "10s",
				Doc: "the delay of the packets that `percent` does not select",
			},
		},
	},
	{
		Name: "net.corrupt", Doc: "corrupt packets in one direction of a link",
		Subsystem: SubsystemNetwork,
		Effects:   packetLossEffects,
		Advice:    netAdvice,
		Culprit:   "network",
		Providers: []Provider{providerWire, providerNetem},
		Mechanism: "brownout's link emulator flips one bit of a packet after its checksums have been computed. " +
			"The receiver's kernel notices the wrong checksum and discards the packet",
		Probe:        linkReadBackNote + "counts the target's packets that it corrupted",
		SelectorForm: OnLinks, Params: []Param{
			{
				Name: "percent", Type: Percent, Required: true, Min: "0.01%", Max: "100%",
				Phrase: "%s of packets",
				Worse:  HigherIsWorse, Doc: "the percentage of packets to corrupt",
			},
		},
	},
	{
		Name: "net.rate", Doc: "limit the bandwidth in one direction of a link",
		Subsystem: SubsystemNetwork,
		Effects:   always(AltersPackets),
		Advice: Advice{
			NoAffectedCall: netAdvice.NoAffectedCall,
			TooShort: "The probe waits in the link's queue: if the store keeps that full, reduce the load or " +
				"raise the limit",
		},
		Culprit:       "network",
		LeavesBacklog: true,
		Check:         checkNetRate,
		Providers:     []Provider{providerWire, providerNetem},
		Mechanism: "Packets wait in a queue of brownout's link emulator, which sends them on at the limited " +
			"rate. When the queue is full, new packets are dropped. With `provider: netem`, the size of the " +
			"queue is converted to a number of full-size packets",
		Probe:        linkReadBackNote + "measures the rate at which the target's packets left its queue",
		SelectorForm: OnLinks, OneOf: []string{"limit", "trace"}, Params: []Param{
			{
				Name: "limit", Type: BitRate, Min: "8kbit/s", Max: "10Gbit/s", Worse: LowerIsWorse,
				Doc: "the bandwidth to which the link is limited",
			},
			{
				Name: "trace", Type: Rates, Min: "8kbit/s", Max: "10Gbit/s",
				Doc: "a recording of bandwidth over time to use instead of `limit`. The recording repeats when " +
					"it ends, and packets wait while its rate is 0. Write `@FILE` to read a file that has a time " +
					"and a rate in each row, the output of iperf, or a trace of the network emulator Mahimahi. " +
					"Only the highest rate in the recording must be within the allowed range. With `queue_time`, " +
					"the size of the queue is computed from that highest rate",
			},
			{
				Name: "queue", DefaultUnless: "queue_time", Type: ByteSize, Default: "256KiB", Min: "3000B",
				Max: "64MiB",
				Doc: "the size of the queue in which packets wait for the link. When it is full, new packets " +
					"are dropped",
			},
			{
				Name: "queue_time", Type: Duration, Min: "1ms", Max: "60s",
				Doc: "the size of the link's queue, given as the time that a full queue takes to drain. Use it " +
					"instead of `queue`. A long time causes high latency under load (bufferbloat)",
			},
		},
	},
	{
		Name: "net.mtu", Doc: "drop large packets in one direction of a link (an MTU black hole)",
		Subsystem:  SubsystemNetwork,
		Effects:    blackHoleEffects,
		Advice:     Advice{NoAffectedCall: "lower size, or raise workload.value"},
		CheckSetup: checkBelowMTU,
		Providers:  []Provider{providerEBPF},
		Mechanism: "An eBPF program in the virtual switch between the nodes drops packets that are larger than " +
			"`size`. The nodes' interfaces keep their MTU. The kernel may send several packets as one large " +
			"batch (segmentation offload). brownout then compares `size` with the packets in the batch, and not " +
			"with the whole batch",
		Probe:        "brownout reads the filter back from the kernel, and counts the packets that it selected",
		Met:          "the target sends a packet that is larger than `size`",
		SelectorForm: OnLinks, Params: []Param{
			{
				Name: "size", Type: ByteSize, Required: true, Min: "576B", Max: "8999B",
				Doc: "the size of the largest IP packet that is still delivered",
			},
			{
				Name: "icmp", Type: Flag, Default: "false",
				Doc: "if true, the sender of a dropped packet gets the ICMP message \"fragmentation needed\", " +
					"as it would from a healthy router",
			},
		},
	},
	{
		Name: "net.partition", Doc: "partition the network by dropping all packets on some links",
		Subsystem: SubsystemNetwork,
		Effects:   blackHoleEffects,
		Advice:    netAdvice,
		Providers: []Provider{providerEBPF},
		Mechanism: "An eBPF program in the virtual switch between the nodes drops every packet on the " +
			"partitioned links",
		Probe: "brownout reads the rules of these links and of the others back from the kernel, and counts the " +
			"packets that were dropped or rejected",
		SelectorForm: OnPartition, Params: []Param{
			{
				Name: "one_way", Type: Flag, Default: "false",
				Doc: "if true, only packets from the `from` nodes to the `to` nodes are dropped. With `split`, " +
					"only packets from each group to the groups listed after it are dropped",
			},
			{
				Name: "reject", Type: Flag,
				Doc: "if true, the links reject traffic instead of dropping it silently. Open TCP connections are " +
					"reset, and new ones are refused at once. A UDP sender gets \"port unreachable\"",
			},
			{
				Name: "isolate", Type: Selector,
				Doc: "the nodes to cut off from all others, or `client` for the clients. Use it instead of `split`",
			},
			{
				Name: "bridge", Type: Selector,
				Doc: "the nodes that can still reach both sides of the partition. If you do not set `split`, " +
					"brownout divides the other nodes into two halves",
			},
			{
				Name: "hub", Type: Selector,
				Doc: "the replica that can still reach all others, while they cannot reach each other",
			},
			{
				Name: "ring", Type: Selector,
				Doc: "the order of the replicas in a ring, in which each reaches only its two neighbours. Replicas " +
					"that you do not list follow in the order of their names, so `all` is enough",
			},
			{
				Name: "chain", Type: Selector,
				Doc: "like `ring`, but the first and the last replica cannot reach each other",
			},
			{
				Name: "graph", Type: Word, Words: GraphNames,
				Doc: "a named link graph, in which brownout places the nodes unless the field of that name does. " +
					"The bridge or hub is a follower, and `split` separates a minority from the majority",
			},
			{
				Name: "cut", Type: Links,
				Doc: "a list of links to cut. `n1 <-> n2` cuts both directions, and `leader -> follower 1` only " +
					"one. With a named graph, these links are cut too",
			},
		},
	},
}

// blackHoleEffects returns the effects of a fault that drops all the packets that it selects. TCP keeps working if the
// fault selects only UDP, or tells the sender to use smaller packets.
func blackHoleEffects(p Params) Effects {
	if p.String("protocol") == "udp" || p.Bool("icmp") {
		return AltersPackets
	}
	return AltersPackets | DropsConnections
}

// minDisconnectingLossPercent is the lowest packet loss, in percent, at which TCP's retransmission backoff can last
// longer than the timeout after which a watch counts as stalled.
const minDisconnectingLossPercent = 20

// packetLossEffects returns the effects of a fault that loses some packets. A run's events record a fault's [Profile]
// as the parameter "profile".
func packetLossEffects(p Params) Effects {
	isSteady := p.Has("percent") && !p.Has("burst") && !p.Has("profile")
	if isSteady && p.Float("percent") < minDisconnectingLossPercent {
		return AltersPackets
	}
	return blackHoleEffects(p)
}

const linkReadBackNote = "brownout reads each link's setting back from the link emulator or from netem. The link " +
	"emulator also "
