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

// ProgramRemedyFor returns what the operator of a well-known server can do about a culprit in the server's own work.
// program is the name of the server's process. ok is false if there is only the standard remedy.
func ProgramRemedyFor(program, culprit string) (r Remedy, ok bool) {
	r, ok = programRemedies[program][culprit]
	return r, ok
}

var programRemedies = map[string]map[string]Remedy{
	"postgres": postgresRemedies, "postmaster": postgresRemedies,
	"mysqld": mysqlRemedies, "mariadbd": mysqlRemedies,
	"redis-server": redisRemedies, "valkey-server": redisRemedies,
	"etcd": {CulpritCPU: {
		"find the client that sends expensive requests, such as large or sorted ranges, and paginate or limit them",
		"journalctl -u etcd --grep 'took too long'",
	}},
	"pgbouncer": {CulpritOverload: {
		"enlarge the pool that has waiting clients, or shorten the transactions that hold its connections",
		"psql -p PORT pgbouncer -c 'SHOW POOLS'",
	}},
	"nginx": {CulpritBlocked: {
		"find the directive or module that delays these requests, and relax or remove it",
		"nginx -T",
	}},
}

var postgresRemedies = map[string]Remedy{
	CulpritCPU: {
		"check the statement's plan and indexes with EXPLAIN, and refresh the statistics with ANALYZE",
		"psql -c 'EXPLAIN STATEMENT'",
	},
	CulpritLocks: {
		"find the blocking session with pg_blocking_pids(), and end or shorten its transaction",
		"psql -c 'SELECT pid, pg_blocking_pids(pid), state, query FROM pg_stat_activity'",
	},
}

var mysqlRemedies = map[string]Remedy{
	CulpritCPU: {
		"find the statement in the slow query log, and check its plan and indexes with EXPLAIN",
		"mysql -e 'SHOW FULL PROCESSLIST'",
	},
	CulpritLocks: {
		"find the session that holds the lock, such as a backup or a long transaction, and end it or run it off-peak",
		"mysql -e 'SHOW FULL PROCESSLIST; SELECT * FROM information_schema.innodb_trx'",
	},
}

var redisRemedies = map[string]Remedy{
	CulpritCPU: {
		"find the expensive commands or scripts in the slow log, and split them or send them to a replica",
		"redis-cli SLOWLOG GET; redis-cli INFO commandstats",
	},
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
		"give the heap more room (GOGC or GOMEMLIMIT, -Xmx, --max-old-space-size); in your own code, allocate less",
		"jstat -gcutil PID 1s; GODEBUG=gctrace=1 PROGRAM",
	},
	CulpritSerialization: {
		"find the large messages, and send fewer or smaller ones; in your own code, cache the encoded form or use a " +
			"faster codec",
		"perf record -g -p PID -- sleep 10; perf report",
	},
	CulpritThrottling: {
		"raise or remove the CPU limit, or run no more threads at once than it allows",
		"grep throttled /sys/fs/cgroup/CGROUP/cpu.stat",
	},
	CulpritLocks: {
		"find the request or job that holds the lock, and run it less often; in your own code, hold the lock for less time",
		"offcputime -p PID 10",
	},
	CulpritBlocked: {
		"find what the program waits for there and remove it, or roll back the change that added it",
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
