package plan

// serverKinds are the faults that a target injects into its own locks and codecs.
var serverKinds = []Kind{
	{
		Name: "lock.hold", Doc: "make a target hold its state lock longer, as slow code in a critical section does",
		Providers: []string{"agent"},
		AdminPath: "/fault/lock", Alternative: "cpu.quota or process.pause slow down any program",
		Mechanism: "the target takes the lock once per batch of applied log entries or reads, " +
			"and waits for the added time before it releases the lock",
		Probe: "a probe client's read latency and the time until its writes are readable at the node; " +
			"and the lock hold time that the target reports; both must agree",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "add", Type: Duration, Required: true, Min: "200us", Max: "10s", Worse: HigherIsWorse,
				Doc: "lock hold time added to each batch",
			},
			{
				Name: "which", Type: Word, Default: "apply", Words: []string{"apply", "read", "both"},
				Doc: "kind of batch; reads hold no lock if the target's lock is lockfree-read",
			},
			{
				Name: "share", Type: Percent, Default: "100%", Min: "1%", Max: "100%",
				Doc: "share of the batches that are slowed down, evenly spread",
			},
			{
				Name: "busy", Type: Flag, Default: "false",
				Doc: "true: the goroutine computes for the added time; false: it sleeps, as code that does I/O under a lock",
			},
		},
	},
	{
		Name: "lock.convoy", Doc: "cause a periodic lock convoy: " +
			"background tasks take the target's state lock together, and requests queue behind them",
		Providers: []string{"agent"},
		AdminPath: "/fault/lock", Alternative: "cpu.quota or process.pause slow down any program",
		Mechanism: "goroutines of the target take the apply lock in turn and hold it, as a scan of all keys would. " +
			"If the lock is sharded, each goroutine spreads its hold time over all shards. If it is lockfree-read, " +
			"only writes are delayed",
		Probe: "the time until a probe client's blocked writes are readable at the node, " +
			"and the apply lock wait that the target reports; both must agree",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "hold", Type: Duration, Required: true, Min: "1ms", Max: "10s", Worse: HigherIsWorse,
				Doc: "lock hold time of each task",
			},
			{
				Name: "period", Type: Duration, Default: "100ms", Min: "5ms", Max: "1m",
				Doc: "interval between convoys; the tasks may hold the lock for at most 90% of it",
			},
			{
				Name: "contenders", Type: Count, Default: "0", Max: "256",
				Doc: "number of tasks that queue behind the first",
			},
			{
				Name: "busy", Type: Flag, Default: "false",
				Doc: "true: the tasks compute while they hold the lock; false: they sleep",
			},
		},
	},
	{
		Name: "codec.switch", Doc: "switch the leader's codec for log entries, or make them larger, " +
			"as a new API or schema does",
		Providers: []string{"agent"},
		AdminPath: "/fault/codec", Alternative: "cpu.quota and net.rate slow down any program",
		Mechanism: "from the next log entry on, the target encodes with another codec and adds padding and fields to each command; every node has to decode them when it applies the entry",
		Probe: "the entry sizes in the nodes' log files (log: wal), which must match the requested codec, " +
			"padding and fields. Encode and decode times are those that the target reports",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "codec", Type: Word, Default: "same",
				Words: []string{"same", "binary", "protobuf", "json", "xml", "gob", "msgpack", "avro"},
				Doc:   "codec of the entries; same keeps the target's own",
			},
			{
				Name: "bloat", Type: ByteSize, Default: "0B", Max: "1MiB", Worse: HigherIsWorse,
				Doc: "padding in each command, on top of the target's codec_bloat",
			},
			{
				Name: "fields", Type: Count, Default: "0", Max: "1k", Worse: HigherIsWorse,
				Doc: "fields of about 40 bytes in each command, on top of the target's codec_fields",
			},
		},
	},
}
