package plan

const slowLockAlternative = "cpu.quota or process.pause slow down any program, and code.delay slows down a function " +
	"that runs under a lock"

// serverKinds are the faults that a target injects into its own locks and codecs.
var serverKinds = []Kind{
	{
		Name: "lock.hold", Doc: "make a target hold the lock on its data longer, as slow code would",
		Subsystem:  SubsystemLock,
		Culprit:    "locks",
		CheckSetup: checkReadersHoldLock,
		Providers:  []Provider{providerAgent},
		AdminPath:  "/fault/lock", Alternative: slowLockAlternative,
		Mechanism: "The target locks its data once for each batch of log entries that it applies, and for each " +
			"batch of reads. A hook in the target waits for the added time before it releases the lock",
		Probe: "The target reports how long its requests held the lock. brownout sends a few requests of its own " +
			"only if the nodes are idle. `brownout calibrate` compares the target's metrics with the latency of " +
			"a test client",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "add", Type: Duration, Required: true, Min: "200us", Max: "10s", Worse: HigherIsWorse,
				Doc: "the extra time for which the target holds the lock in each batch",
			},
			{
				Name: "which", Type: Word, Default: "apply", Words: []string{"apply", "read", "both"},
				Doc: "the work that holds the lock longer: applying log entries (`apply`), serving reads " +
					"(`read`), or both. With kvserver's setting `lock: lockfree-read`, reads hold no lock",
			},
			{
				Name: "share", Type: Percent, Default: "100%", Min: "1%", Max: "100%",
				Phrase: "%s of batches",
				Doc:    "the percentage of batches that hold the lock longer. They are spread evenly over time",
			},
			{
				Name: "busy", Type: Flag, Default: "false",
				Doc: "if true, the target uses the CPU during the added time. If false, it sleeps, like code " +
					"that does I/O while it holds a lock",
			},
		},
	},
	{
		Name: "lock.convoy", Doc: "make requests queue behind background tasks that hold the target's lock",
		Subsystem: SubsystemLock,
		Check:     checkLockConvoy,
		Culprit:   "locks",
		Providers: []Provider{providerAgent},
		AdminPath: "/fault/lock", Alternative: slowLockAlternative,
		Mechanism: "At regular intervals, a hook in the target starts background tasks that take the lock on its " +
			"data one after another. Each holds the lock for a while, as a scan of all keys would. With " +
			"kvserver's setting `lock: sharded`, the data has several locks, and each task divides its time " +
			"among them. With `lock: lockfree-read`, reads need no lock, so only writes are delayed",
		Probe: "The target reports how long and how often the tasks held the lock, and how long its requests " +
			"waited for it. `brownout calibrate` also measures how long a test client's writes are blocked",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "hold", Type: Duration, Required: true, Min: "1ms", Max: "10s", Worse: HigherIsWorse,
				Doc: "how long each background task holds the lock",
			},
			{
				Name: "period", Type: Duration, Default: defaultConvoyPeriod.String(), Min: "5ms", Max: "1m",
				Doc: "the time from one round of the background tasks to the next. Together they may hold the " +
					"lock for at most 90% of this time",
			},
			{
				Name: "contenders", Type: Count, Unit: NoUnit, Default: "0", Max: "256",
				Doc: "the number of further background tasks that wait for the lock behind the first one",
			},
			{
				Name: "busy", Type: Flag, Default: "false",
				Doc: "if true, the background tasks use the CPU while they hold the lock. If false, they sleep",
			},
		},
	},
	{
		Name: "codec.switch", Doc: "change how the leader encodes its log entries, or make them larger",
		Subsystem:     SubsystemProcess,
		Effects:       always(LoadsHostCPU | LoadsHostDisk),
		Check:         checkCodecSwitch,
		Culprit:       "serialization",
		LeavesBacklog: true,
		CheckSetup:    checkCodecSettings,
		Providers:     []Provider{providerAgent},
		AdminPath:     "/fault/codec",
		Alternative:   "cpu.quota and net.rate slow down any program, and code.delay slows down an encoding function",
		Mechanism: "A codec is a serialization format, such as JSON. From the next log entry on, a hook in the " +
			"target uses another codec, and adds padding and unused fields to each command. Every node has to " +
			"decode these when it applies the entry. This imitates the cost of a new API or schema",
		Probe: "brownout reads the sizes of the entries in the nodes' log files, which must match the requested " +
			"codec, padding and fields. The fault therefore needs kvserver's default setting `log: wal`. The " +
			"times for encoding and decoding come from the target's own metrics",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "codec", Type: Word, Default: "same",
				Words: []string{"same", "binary", "protobuf", "json", "xml", "gob", "msgpack", "avro"},
				Doc:   "the format in which new log entries are encoded. `same` keeps the target's current format",
			},
			{
				Name: "bloat", Type: ByteSize, Default: "0B", Max: "1MiB", Worse: HigherIsWorse,
				Doc: "the padding that is added to each command, in addition to the target's setting `codec_bloat`",
			},
			{
				Name: "fields", Type: Count, Unit: NoUnit, Default: "0", Max: "1k", Worse: HigherIsWorse,
				Doc: "the number of unused fields, of about 40 bytes each, that are added to each command, in " +
					"addition to the target's setting `codec_fields`",
			},
		},
	},
}
