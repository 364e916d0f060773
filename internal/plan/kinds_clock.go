package plan

// clockKinds are the faults that shift a node's clocks.
var clockKinds = []Kind{
	{
		Name: "clock.offset", Doc: "restart a node with its monotonic clocks shifted, as after a reboot",
		Subsystem: SubsystemMonotonicClock,
		Effects:   always(EndsProcess | LoadsHostDisk),
		Providers: []Provider{{Name: "timens", Needs: "time namespaces"}},
		Mechanism: "brownout runs the node in a time namespace, which needs Linux 6.3. A process gets its " +
			"clocks when it starts, so brownout kills and restarts the node when the fault begins, and again " +
			"when it ends.\n" +
			"\n" +
			"The fault shifts CLOCK_MONOTONIC (with its RAW and COARSE variants), CLOCK_BOOTTIME and " +
			"/proc/uptime. It does not shift the time of day (CLOCK_REALTIME), so timestamps and expiry dates " +
			"stay correct. To shift the time of day, use `clock.skew`",
		Probe: "brownout asks kvserver for its clocks, and compares them with the host's. For other targets, " +
			"it reads the offset that the kernel reports for each of the node's processes",
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "add", Type: Duration, Required: true, Min: "1ms", Max: "876000h", Worse: HigherIsWorse,
				Doc: "the amount by which the clocks are shifted. With `direction: back`, it can be at most " +
					"the host's uptime",
			},
			{
				Name: "direction", Type: Word, Default: "forward", Words: []string{"forward", "back"},
				Doc: "the direction of the shift. `forward` sets the clocks ahead, and `back` sets them behind",
			},
		},
	},
	{
		Name: "clock.skew", Doc: "shift a running node's time of day, or make it drift",
		Subsystem: SubsystemWallClock,
		Check:     checkClockSkew,
		Providers: []Provider{providerAgent, {Name: "vdso", Needs: "an x86-64 host with ptrace"}},
		AdminPath: "/fault/clock", Alternative: "other programs need the provider vdso", Emulated: true,
		Mechanism: "In kvserver, the provider `agent` uses a hook in the server. It changes the time that the " +
			"TIME command returns, and the clock that decides when the leader's lease expires under kvserver's " +
			"setting `reads: lease`.\n" +
			"\n" +
			"In any other program on x86-64, the provider `vdso` uses ptrace to redirect clock_gettime, " +
			"gettimeofday and time. It covers all of the node's processes, including those that start during the " +
			"fault. A seccomp filter also adjusts direct system calls, and absolute deadlines such as that of " +
			"pthread_cond_timedwait.\n" +
			"\n" +
			"When the fault ends, the node's clock jumps to the correct time. Monotonic clocks and the host's " +
			"clock never change. The provider `vdso` has these limits:\n" +
			"\n" +
			"- **Some times are not shifted.** These are file times, socket timestamps, timers that were set " +
			"before the clock jumped, and the deadlines of io_uring and futex_waitv. 32-bit programs and " +
			"commands that you run with `brownout enter` also see the correct time.\n" +
			"- **The program is slowed down.** Each reading of the clock costs a system call. When brownout " +
			"changes or measures the clock, it interrupts epoll_wait, as SIGSTOP does.\n" +
			"- **The processes stay traced after the fault.** Signals, forks and waits for a time of day take " +
			"longer, and no debugger can attach",
		Probe: "brownout makes each of the node's processes call clock_gettime, and compares the result with the " +
			"host's clock just before and after. With kvserver, it compares the reply to the TIME command instead",
		SelectorForm: OnNodes, OneOf: []string{"add", "rate"}, Params: []Param{
			{
				Name: "add", Type: Duration, Min: "1ms", Max: "876000h", Worse: HigherIsWorse,
				Doc: "the fixed amount by which the clock is shifted",
			},
			{
				Name: "rate", Type: Percent, Min: "0.01%", Max: "1000%",
				Phrase: "drift by %s of the elapsed time",
				Worse:  HigherIsWorse,
				Doc: "the speed at which the clock drifts. For example, at 10% it gains 1 s every 10 s. With " +
					"`direction: back`, it loses time instead, and the rate must be below 100%",
			},
			{
				Name: "direction", Type: Word, Default: "forward", Words: []string{"forward", "back"},
				Doc: "the direction of the error. `forward` sets the clock ahead or makes it run fast, and " +
					"`back` sets it behind or makes it run slow",
			},
		},
	},
}
