package plan

// orNetem is the other mechanism of what the wire does.
const orNetem = "; or `provider: netem`, the kernel's network emulator, on a device for each link: before Linux 6.7 it takes no seed, and while it does more than delay packets, the sender's segmentation offload (GSO) is off"

// netKinds are the faults of the network.
var netKinds = []Kind{
	{
		Name: "net.delay", Doc: "delay every packet of a directed link",
		Providers: []string{"wire", "netem"},
		Mechanism: "an eBPF program sends the link's frames to the wire, an emulator in user space, which holds each frame until its time has come" + orNetem,
		Probe:     "one-way delay of UDP probes between the link's two network namespaces, by the kernel's receive time stamps, compared with the delay before the fault",
		Where:     Links, OneOf: []string{"add", "trace"}, Params: []Param{
			{Name: "add", Type: Duration, Min: "10us", Max: "60s", Worse: Higher, Doc: "one-way delay added"},
			{Name: "jitter", With: []string{"add"}, Type: Duration, Max: "60s", Worse: Higher, Doc: "how much delays vary around add, see dist"},
			{Name: "dist", With: []string{"jitter"}, Type: Word, Default: "uniform", Words: []string{"uniform", "normal", "pareto"}, Doc: "distribution of the jitter. uniform: add ± jitter; normal: jitter is the standard deviation; pareto: the same, with a heavy tail above add and nothing below add - 0.58 times jitter"},
			{Name: "corr", With: []string{"jitter"}, Type: Percent, Max: "99%", Doc: "correlation of a packet's jitter with the next one's"},
			{Name: "order", Type: Word, Default: "free", Words: []string{"free", "keep"}, Doc: "free: with jitter, packets may overtake each other; keep: a packet waits for those sent before it"},
			{Name: "trace", Type: Durations, Min: "10us", Max: "60s", Doc: "recorded delays in place of add, one for each packet, repeated from the start when they run out; @FILE reads them from a file"},
		},
	},
	{
		Name: "net.loss", Doc: "lose packets of a directed link",
		Providers: []string{"wire", "netem"},
		Mechanism: "the wire drops packets, segment by segment; each link has its own stream of random numbers" + orNetem,
		Probe:     "bursts of UDP probes between the link's two network namespaces: the share that does not arrive",
		Where:     Links, OneOf: []string{"percent", "to_bad", "every", "first"}, Params: []Param{
			{Name: "percent", Type: Percent, Min: "0.01%", Max: "100%", Worse: Higher, Doc: "mean share of packets lost; losses are independent unless burst is given"},
			{Name: "burst", With: []string{"percent"}, Type: Count, Min: "2", Max: "10k", Doc: "mean number of packets lost in a row (Gilbert model)"},
			{Name: "to_bad", Needs: "to_good", Type: Percent, Min: "0.001%", Max: "100%", Worse: Higher, Doc: "Gilbert-Elliott model: probability that the link goes from its good to its bad state before a packet"},
			{Name: "to_good", With: []string{"to_bad"}, Type: Percent, Min: "0.001%", Max: "100%", Doc: "probability that the link goes from its bad to its good state before a packet"},
			{Name: "bad", With: []string{"to_bad"}, Type: Percent, Max: "100%", Doc: "share of packets lost in the bad state; 100% if absent"},
			{Name: "good", With: []string{"to_bad"}, Type: Percent, Max: "100%", Doc: "share of packets lost in the good state; 0% if absent"},
			{Name: "every", Type: Count, Min: "2", Max: "1M", Doc: "lose every Nth packet: 10 loses every tenth"},
			{Name: "first", Type: Count, Min: "1", Max: "1M", Doc: "lose the first N packets of each link, and no others"},
		},
	},
	{
		Name: "net.duplicate", Doc: "deliver packets of a directed link twice",
		Providers: []string{"wire", "netem"},
		Mechanism: "the wire sends a copy directly after the packet" + orNetem,
		Probe:     "bursts of UDP probes between the link's two network namespaces: the share that arrives more than once",
		Where:     Links, Params: []Param{
			{Name: "percent", Type: Percent, Required: true, Min: "0.01%", Max: "100%", Worse: Higher, Doc: "share of packets duplicated"},
		},
	},
	{
		Name: "net.reorder", Doc: "make packets of a directed link overtake others",
		Providers: []string{"wire", "netem"},
		Mechanism: "the wire delays packets by add, but lets a share of them pass at once" + orNetem,
		Probe:     "bursts of UDP probes between the link's two network namespaces: the share that overtakes an earlier one",
		Where:     Links, Params: []Param{
			{Name: "percent", Type: Percent, Required: true, Min: "0.1%", Max: "90%", Worse: Higher, Doc: "share of packets that pass at once"},
			{Name: "add", Type: Duration, Required: true, Min: "100us", Max: "10s", Doc: "delay of the others: how far a packet can get ahead"},
		},
	},
	{
		Name: "net.corrupt", Doc: "damage packets of a directed link",
		Providers: []string{"wire", "netem"},
		Mechanism: "the wire completes a packet's checksums and then flips one bit of the packet, so that the receiver's kernel discards it" + orNetem,
		Probe:     "bursts of UDP probes between the link's two network namespaces: the share that does not arrive, and the bad checksums that the receivers' kernels count",
		Where:     Links, Params: []Param{
			{Name: "percent", Type: Percent, Required: true, Min: "0.01%", Max: "100%", Worse: Higher, Doc: "share of packets damaged"},
		},
	},
	{
		Name: "net.rate", Doc: "limit a directed link's bandwidth; packets wait in a queue of limited size",
		Providers: []string{"wire", "netem"},
		Mechanism: "a queue in the wire, which sends at the limit and drops packets that arrive while the queue is full" + orNetem + "; the queue of netem is counted in packets of full size",
		Probe:     "trains of UDP packets: how far apart they arrive",
		Where:     Links, Params: []Param{
			{Name: "limit", Type: BitRate, Required: true, Min: "8kbit/s", Max: "10Gbit/s", Worse: Lower, Doc: "bandwidth of the link"},
			{Name: "queue", Unless: "queue_time", Type: ByteSize, Default: "256KiB", Min: "3000B", Max: "64MiB", Doc: "bytes that may wait; further packets are dropped"},
			{Name: "queue_time", Type: Duration, Min: "1ms", Max: "60s", Doc: "size of the queue as a time, in place of queue: the queue holds what the link sends in this time. Long times give bufferbloat"},
		},
	},
	{
		Name: "net.partition", Doc: "cut links between nodes: no packet passes",
		Providers: []string{"ebpf"},
		Mechanism: "an eBPF program at the switch port drops every frame of the link",
		Probe:     "UDP probes: all must be lost on links that are cut, and all must arrive on the others",
		Where:     Cut, Params: []Param{
			{Name: "one_way", Type: Flag, Default: "false", Doc: "cut only the direction from→to; with split, only the links from each group to the groups named after it"},
			{Name: "isolate", Type: Selector, Doc: "nodes to separate from all others, in place of split"},
			{Name: "bridge", Type: Selector, Doc: "nodes that keep their links to all groups of a split; without split, the other nodes are divided into two halves"},
		},
	},
}
