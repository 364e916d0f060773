package run

// A Remedy is the usual way for an operator to confirm and mitigate a root cause.
type Remedy struct {
	Action string // the usual mitigation
	// Command is a standard shell command that shows the root cause on a production host. Words in capitals are
	// placeholders.
	Command string
}

// RemedyFor returns the remedy for one of [Culprits], and the zero value for any other string.
func RemedyFor(culprit string) Remedy { return remedies[culprit] }

// WithRemedy returns the suspect with the standard remedy for its root cause, unless the suspect already has a more
// specific remedy.
func (s Suspect) WithRemedy() Suspect {
	if r := RemedyFor(s.Culprit); s.Remedy == "" {
		s.Remedy = r.Action
		s.Command = r.Command
	}
	return s
}

// remedies maps each root cause in [Culprits] to its standard remedy.
var remedies = map[string]Remedy{
	CulpritNetwork: {
		"repair or bypass the link, or place its two ends closer together",
		"ss -tin dst PEER; mtr -n PEER",
	},
	CulpritCPU: {
		"move competing processes away or add CPUs; if the program itself is busy, profile it",
		"pidstat -u 1; perf top -p PID",
	},
	CulpritDisk: {
		"repair the disk or use a faster one, and do not share it with other work",
		"iostat -x 1; strace -fT -e trace=fsync,fdatasync -p PID",
	},
	CulpritGC: {
		"allocate less, or give the heap more room (GOGC or GOMEMLIMIT, -Xmx, --max-old-space-size)",
		"jstat -gcutil PID 1s; GODEBUG=gctrace=1 PROGRAM",
	},
	CulpritSerialization: {
		"encode and decode less: send smaller messages, cache the encoded form, or use a faster codec",
		"perf record -g -p PID -- sleep 10; perf report",
	},
	CulpritThrottling: {
		"raise or remove the CPU limit, or run no more threads at once than it allows",
		"grep throttled /sys/fs/cgroup/CGROUP/cpu.stat",
	},
	CulpritLocks: {
		"shorten the critical section or shard the lock",
		"offcputime -p PID 10",
	},
	CulpritBlocked: {
		"find the wait in the off-CPU stacks (a sleep, a backoff, a rate limit, a pool) and take it off the request path",
		"offcputime -p PID 10; strace -fT -p PID",
	},
	CulpritDownstream: {
		"repair the dependency; bound calls to it with a timeout and a circuit breaker",
		"ss -tin dst DEPENDENCY",
	},
	CulpritMemory: {
		"raise the memory limit or shrink the working set",
		"cat /sys/fs/cgroup/CGROUP/memory.pressure; vmstat 1",
	},
	CulpritPause: {
		"find what stops the process (a signal, a debugger, the freezer, a VM migration)",
		"ps -L -o tid,stat,wchan -p PID; cat /sys/fs/cgroup/CGROUP/cgroup.events",
	},
	CulpritDown: {
		"find why the process exited, and restart it automatically",
		"systemctl status UNIT; journalctl -k --grep 'Killed process'",
	},
	CulpritOverload: {
		"shed or rate-limit load, cap retries, or add capacity",
		"ss -tn 'sport = :PORT'; sar -u -n TCP 1",
	},
	CulpritHotKey: {
		"split or cache the key, or batch its updates",
		"redis-cli --hotkeys; tcpdump -A -c 1000 dst port PORT",
	},
	CulpritLargeValues: {
		"compress or split the values, or keep them in a blob store and store a reference",
		"sar -n DEV 1; redis-cli --bigkeys",
	},
	CulpritBackground: {
		"run the work off-peak, or tune its threshold and rate",
		"journalctl -u UNIT --grep 'snapshot|compact|defrag|checkpoint|rewrit'; pidstat -dt -p PID 1",
	},
	CulpritElection: {
		"set the election timeout well above the RTT and fsync latency; transfer leadership before maintenance",
		"journalctl -u UNIT --grep 'elect|leader|failover'",
	},
	CulpritRecovery: {
		"snapshot more often so that less log is replayed; send no traffic to a node until it is ready",
		"journalctl -u UNIT --grep 'replay|recover|restor|loading'; pidstat -d -p PID 1",
	},
	CulpritProxy: {
		"check the proxy's rules, limits and timeouts; give its callers a timeout and idempotent retries",
		"journalctl -u PROXY_UNIT --since -10min",
	},
	CulpritRefused: {
		"do what the store's message asks for: usually free space, or raise its quota or memory limit",
		"journalctl -u UNIT -p warning; df -h DATA_DIR",
	},
}
