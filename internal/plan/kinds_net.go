package plan

// netemNote is the part of [Kind.Mechanism] that describes netem, the alternative to the userspace link emulator.
const netemNote = "; or `provider: netem`, the kernel's network emulator, on a device for each link: before Linux 6.7 it takes no seed, and while it does more than delay packets, the sender's segmentation offload (GSO) is off"

// netKinds are the network faults that act on packets.
var netKinds = []Kind{
	{
		Name: "net.delay", Doc: "add latency to every packet of a directed link",
		Providers: []string{"wire", "netem"},
		Mechanism: "an eBPF program redirects the link's frames to the wire, a userspace link emulator, " +
			"which holds each frame until it is due" + netemNote,
		Probe: "one-way latency of UDP probes between the link's network namespaces (kernel receive timestamps), " +
			"compared with the baseline",
		SelectorForm: OnLinks, OneOf: []string{"add", "trace"}, Params: []Param{
			{Name: "add", Type: Duration, Min: "10us", Max: "60s", Worse: HigherIsWorse, Doc: "added one-way latency"},
			{
				Name: "jitter", OnlyWith: []string{"add"}, Type: Duration, Max: "60s", Worse: HigherIsWorse,
				Doc: "variation of the delay around add; see dist",
			},
			{
				Name: "dist", OnlyWith: []string{"jitter"}, Type: Word, Default: "uniform",
				Words: []string{"uniform", "normal", "pareto"},
				Doc:   "distribution of the jitter. uniform: add ± jitter; normal: jitter is the standard deviation; pareto: the same, with a heavy tail above add and nothing below add - 0.58 times jitter",
			},
			{
				Name: "corr", OnlyWith: []string{"jitter"}, Type: Percent, Max: "99%",
				Doc: "correlation of a packet's jitter with the next one's",
			},
			{
				Name: "order", Type: Word, Default: "free", Words: []string{"free", "keep"},
				Doc: "free: jitter may reorder packets; keep: packets stay in order",
			},
			{Name: "trace", Type: Durations, Min: "10us", Max: "60s", Doc: "recorded delays instead of add, one per " +
				"packet, replayed in a loop; @FILE reads them from a file"},
		},
	},
	{
		Name: "net.loss", Doc: "drop packets on a directed link",
		Providers:    []string{"wire", "netem"},
		Mechanism:    "the wire drops packets, segment by segment; each link has its own random stream" + netemNote,
		Probe:        "loss rate of UDP probe bursts between the link's network namespaces",
		SelectorForm: OnLinks, OneOf: []string{"percent", "to_bad", "every", "first"}, Params: []Param{
			{
				Name: "percent", Type: Percent, Min: "0.01%", Max: "100%",
				Worse: HigherIsWorse, Doc: "mean loss rate; losses are independent unless burst is set",
			},
			{
				Name: "burst", OnlyWith: []string{"percent"}, Type: Count, Min: "2", Max: "10k",
				Doc: "mean number of packets lost in a row (Gilbert model)",
			},
			{
				Name: "to_bad", Needs: "to_good", Type: Percent, Min: "0.001%", Max: "100%", Worse: HigherIsWorse,
				Doc: "Gilbert-Elliott model: probability that the link goes from its good to its bad state before a packet",
			},
			{
				Name: "to_good", OnlyWith: []string{"to_bad"}, Type: Percent, Min: "0.001%", Max: "100%",
				Doc: "probability that the link goes from its bad to its good state before a packet",
			},
			{
				Name: "bad", OnlyWith: []string{"to_bad"}, Type: Percent, Max: "100%",
				Doc: "loss rate in the bad state; default: 100%",
			},
			{
				Name: "good", OnlyWith: []string{"to_bad"}, Type: Percent, Max: "100%",
				Doc: "loss rate in the good state; default: 0%",
			},
			{Name: "every", Type: Count, Min: "2", Max: "1M", Doc: "drop every Nth packet"},
			{Name: "first", Type: Count, Min: "1", Max: "1M", Doc: "drop only the first N packets of each link"},
		},
	},
	{
		Name: "net.duplicate", Doc: "duplicate packets on a directed link",
		Providers:    []string{"wire", "netem"},
		Mechanism:    "the wire sends a copy directly after the packet" + netemNote,
		Probe:        "duplication rate of UDP probe bursts between the link's network namespaces",
		SelectorForm: OnLinks, Params: []Param{
			{
				Name: "percent", Type: Percent, Required: true, Min: "0.01%", Max: "100%", Worse: HigherIsWorse,
				Doc: "share of packets duplicated",
			},
		},
	},
	{
		Name: "net.reorder", Doc: "reorder packets on a directed link",
		Providers:    []string{"wire", "netem"},
		Mechanism:    "the wire delays packets by add, but lets a share of them pass at once" + netemNote,
		Probe:        "reordering rate of UDP probe bursts between the link's network namespaces",
		SelectorForm: OnLinks, Params: []Param{
			{
				Name: "percent", Type: Percent, Required: true, Min: "0.1%", Max: "90%",
				Worse: HigherIsWorse, Doc: "share of packets that skip the delay",
			},
			{Name: "add", Type: Duration, Required: true, Min: "100us", Max: "10s", Doc: "delay of the other packets"},
		},
	},
	{
		Name: "net.corrupt", Doc: "corrupt packets on a directed link",
		Providers: []string{"wire", "netem"},
		Mechanism: "the wire computes a packet's checksums and then flips one bit, " +
			"so that the receiver's kernel discards it" + netemNote,
		Probe:        "loss rate of UDP probe bursts, and the checksum errors that the receivers' kernels count",
		SelectorForm: OnLinks, Params: []Param{
			{
				Name: "percent", Type: Percent, Required: true, Min: "0.01%", Max: "100%",
				Worse: HigherIsWorse, Doc: "share of packets corrupted",
			},
		},
	},
	{
		Name: "net.rate", Doc: "limit a directed link's bandwidth; packets wait in a bounded queue",
		Providers: []string{"wire", "netem"},
		Mechanism: "a tail-drop queue in the wire, which drains at the limit" + netemNote +
			"; netem's queue is counted in full-size packets",
		Probe:        "the dispersion of UDP packet trains",
		SelectorForm: OnLinks, OneOf: []string{"limit", "trace"}, Params: []Param{
			{
				Name: "limit", Type: BitRate, Min: "8kbit/s", Max: "10Gbit/s", Worse: LowerIsWorse,
				Doc: "bandwidth of the link",
			},
			{
				Name: "trace", Type: Rates, Min: "8kbit/s", Max: "10Gbit/s",
				Doc: "recorded bandwidth instead of limit, replayed in a loop; at 0, packets wait. @FILE reads rows " +
					"of time and rate, or Mahimahi's format. The range and queue_time refer to its peak",
			},
			{
				Name: "queue", DefaultUnless: "queue_time", Type: ByteSize, Default: "256KiB", Min: "3000B",
				Max: "64MiB",
				Doc: "queue size; further packets are dropped",
			},
			{
				Name: "queue_time", Type: Duration, Min: "1ms", Max: "60s",
				Doc: "queue size as drain time, instead of queue; long times cause bufferbloat",
			},
		},
	},
	{
		Name: "net.mtu", Doc: "drop the large packets of a directed link: an MTU black hole",
		Providers: []string{"ebpf"},
		Mechanism: "an eBPF program at the switch port drops them, and judges offloaded segments by their size on a " +
			"wire; the interfaces keep their MTU",
		Probe:        "probes of size must arrive, and none that is one byte larger",
		Met:          "the target sends a larger packet",
		SelectorForm: OnLinks, Params: []Param{
			{
				Name: "size", Type: ByteSize, Required: true, Min: "576B", Max: "8999B",
				Doc: "largest IP packet that passes",
			},
			{
				Name: "icmp", Type: Flag, Default: "false",
				Doc: "reply with ICMP \"fragmentation needed\", as a healthy router does",
			},
		},
	},
	{
		Name: "net.partition", Doc: "partition the network: drop all packets on some links",
		Providers:    []string{"ebpf"},
		Mechanism:    "an eBPF program at the switch port drops every frame of the link",
		Probe:        "UDP probes: all must be lost on partitioned links, and all must arrive on the others",
		SelectorForm: OnPartition, Params: []Param{
			{
				Name: "one_way", Type: Flag, Default: "false",
				Doc: "cut only the direction from→to; with split, only the links from each group to the groups named after it",
			},
			{Name: "isolate", Type: Selector, Doc: "nodes, or client, to isolate from all others, instead of split"},
			{
				Name: "bridge", Type: Selector,
				Doc: "nodes that keep their links to all groups of a split; without split, the other nodes are divided into two halves",
			},
		},
	},
}
