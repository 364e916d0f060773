package plan

// clockKinds are the faults that shift a node's clocks.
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
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "add", Type: Duration, Required: true, Min: "1ms", Max: "876000h", Worse: HigherIsWorse,
				Doc: "clock offset; with direction: back at most the host's uptime",
			},
			{
				Name: "direction", Type: Word, Default: "forward", Words: []string{"forward", "back"},
				Doc: "forward sets the clocks ahead, back sets them behind",
			},
		},
	},
	{
		Name: "clock.skew", Doc: "skew the wall clock of a running node: by a fixed offset, or with a drift",
		Providers: []string{"agent", "vdso"},
		AdminPath: "/fault/clock", Alternative: "other programs need the provider vdso", Emulated: true,
		Mechanism: "`agent`: a hook in kvserver, for its TIME command and the leases of `reads: lease`. " +
			"`vdso` (x86-64): ptrace redirects clock_gettime, gettimeofday and time in all of the node's processes, " +
			"including those that start during the fault. A seccomp filter converts direct system calls and absolute " +
			"deadlines, such as pthread_cond_timedwait's. The heal steps the clock back. " +
			"Monotonic clocks and the host's clock never change.\n" +
			"- **Not shifted:** file times, socket timestamps, timers armed before a step, deadlines of io_uring and " +
			"futex_waitv, 32-bit programs, and `brownout enter`.\n" +
			"- **Side effects:** reading a clock costs a system call. A step or a probe interrupts epoll_wait, as " +
			"SIGSTOP does. The processes stay traced after the heal: signals, forks and waits for a time of day " +
			"take longer, and no debugger can attach",
		Probe: "each process is made to call its own clock_gettime, between two readings of the host's clock. " +
			"kvserver is sent the TIME command instead",
		SelectorForm: OnNodes, OneOf: []string{"add", "rate"}, Params: []Param{
			{Name: "add", Type: Duration, Min: "1ms", Max: "876000h", Worse: HigherIsWorse, Doc: "clock offset"},
			{
				Name: "rate", Type: Percent, Min: "0.01%", Max: "1000%",
				Worse: HigherIsWorse, Doc: "drift, as a share of elapsed time; with direction: back below 100%",
			},
			{
				Name: "direction", Type: Word, Default: "forward", Words: []string{"forward", "back"},
				Doc: "back sets the clock back, or makes it run slow",
			},
		},
	},
}
