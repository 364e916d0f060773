package pidtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

// A standaloneServer describes a server that runs without brownout. Its fields are shell commands, which run in the
// server's directory and network namespace.
type standaloneServer struct {
	start, prepare string // start runs the server; prepare is then retried until it succeeds
	lightLoad      string // a load far below the server's capacity
	reads, writes  string // closed-loop loads of reads and of writes
	largeResponses string // a closed-loop load with large responses
	costlyRequests string // CPU-bound requests
	waitingClients string // healthy clients that wait for events
	lockContention string // clients that contend for a lock; "" if the server has none
	uncachedReads  string // reads of more data than the memory limit; "" if the server keeps no data in files
}

const (
	asPostgresUser = "setpriv --reuid=65534 --regid=65534 --clear-groups "
	pgbench        = "pgbench -h 127.0.0.1 -U bo -n -T 600 "
	redisBenchmark = "redis-benchmark -l -q -c 4 "
)

var standaloneServers = map[string]standaloneServer{
	"plain-redis": {
		start:          "exec redis-server --save '' --appendonly yes --appendfsync always",
		prepare:        "redis-cli setrange large 20000 x",
		lightLoad:      "redis-cli -r -1 -i 0.01 set key value",
		waitingClients: "redis-cli -r -1 blpop none 0.3 & redis-cli -r -1 blpop jobs 0 & redis-cli -r -1 -i 0.1 lpush jobs x",
		reads:          redisBenchmark + "get key", writes: redisBenchmark + "set key value",
		largeResponses: redisBenchmark + "get large", costlyRequests: redisBenchmark + "eval 'for i = 1, 300000 do end' 0",
	},
	"plain-postgres": {
		start: "PATH=$(pg_config --bindir):$PATH; " + asPostgresUser + "initdb -N -U bo data && exec " + asPostgresUser +
			"postgres -D data -k '' -c shared_buffers=8MB -c autovacuum=off",
		prepare: "pgbench -h 127.0.0.1 -U bo -i -I dtGp -s 5 postgres && " +
			"psql -h 127.0.0.1 -U bo -c checkpoint postgres",
		lightLoad: pgbench + "-c 2 -R 50 postgres",
		reads:     pgbench + "-c 2 -S postgres", writes: pgbench + "-c 4 -N postgres",
		largeResponses: `echo "select repeat('x', 20000)" | ` + pgbench + "-c 2 -f - postgres",
		costlyRequests: "echo 'select count(*) from generate_series(1, 50000)' | " + pgbench + "-c 1 -f - postgres",
		lockContention: `printf '%s\n' 'begin;' 'lock pgbench_tellers;' '\sleep 20 ms' 'end;' | ` +
			pgbench + "-c 6 -f - postgres",
		uncachedReads: pgbench + "-c 2 -S postgres",
	},
}

// settleTime is the time between the start of a load and its diagnosis.
const settleTime = 700 * time.Millisecond

// scoreStandaloneServer scores the diagnosis of a server that is slowed down by cgroup and traffic-control limits, or
// by its load. The cases alternate between --pid and --cgroup.
func (t *scorer) scoreStandaloneServer(ctx context.Context, s standaloneServer) (err error) {
	host, err := cgroup.Discover()
	if err != nil {
		return err
	}
	top, err := host.Create(filepath.Base(t.dir))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, top.Kill(), top.Delete(context.WithoutCancel(ctx))) }()
	server, err := top.Child("server")
	if err != nil {
		return err
	}
	others, err := top.Child("others")
	if err != nil {
		return err
	}
	var dir syscall.Stat_t
	if err := errors.Join(os.Chmod(t.dir, 0o777), syscall.Stat(t.dir, &dir)); err != nil {
		return err
	}
	pid, err := t.startInCgroup(server, "unshare --net", "ip link set lo mtu 1500 up; "+s.start)
	if err != nil {
		return err
	}
	enter := "nsenter --net --target " + strconv.Itoa(pid)
	runInNamespace := func(script string) error { // call this only once the server has its network namespace
		return exec.CommandContext(ctx, "sh", "-c", enter+` sh -c "$0"`, script).Run()
	}
	for tries := 0; ; tries++ {
		if err := sleepContext(ctx, settleTime); err != nil {
			return err
		}
		theirs, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/net", pid))
		if ours, _ := os.Readlink("/proc/self/ns/net"); err != nil || tries > 60 {
			return errors.Join(errors.New("the server did not start: is it installed?"), err)
		} else if ours != theirs && runInNamespace(s.prepare) == nil {
			break
		}
	}

	quota := t.randomBetween(5, 25)
	iops := t.randomBetween(20, 80)
	rate := t.randomBetween(2, 20)
	burners := t.randomBetween(2, 6)
	cpu := strconv.Itoa(proc.AllowedCPUs()[0])
	contended := fmt.Sprintf("for i in $(seq %d); do taskset -c %s sh -c 'while :; do :; done' & done; %s",
		burners, cpu, s.reads)
	for i, c := range []struct {
		name, culprit, load string
		limit               func() error
	}{
		{"idle", "", "true", nil},
		{"light load", "", s.lightLoad, nil},
		{"waiting clients", "", s.waitingClients, nil},
		{"a contended lock", run.CulpritLocks, s.lockContention, nil},
		{fmt.Sprintf("quota of %d %%", quota), run.CulpritThrottling, s.reads, func() error {
			return server.SetCPUQuota(float64(quota), cgroup.DefaultPeriod)
		}},
		{fmt.Sprintf("%d writes a second", iops), run.CulpritDisk, s.writes, func() error {
			return server.SetIOLimit(dir.Dev, cgroup.IOLimit{WriteOps: int64(iops)})
		}},
		{fmt.Sprintf("%d Mbit/s", rate), run.CulpritNetwork, s.largeResponses, func() error {
			return runInNamespace(fmt.Sprintf("tc qdisc add dev lo root tbf rate %dmbit burst 4kb latency 200ms", rate))
		}},
		{"costly requests", run.CulpritCPU, s.costlyRequests, nil},
		{fmt.Sprintf("%d burners on its CPU", burners), run.CulpritCPU, contended, func() error {
			return errors.Join(server.SetCPUs(cpu), server.SetCPUShares(256))
		}},
		{"memory limit", run.CulpritMemory, s.uncachedReads, func() error {
			return server.SetMemoryLimit(int64(t.randomBetween(24, 40)) << 20)
		}},
	} {
		if c.load == "" {
			continue
		}
		if c.limit != nil {
			if err := c.limit(); err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
		}
		if _, err := t.startInCgroup(others, enter, c.load); err != nil {
			return err
		}
		if err := sleepContext(ctx, settleTime); err != nil {
			return err
		}
		d, err := t.diagnose(ctx, [][]string{{"--pid", strconv.Itoa(pid)}, {"--cgroup", server.Name()}}[i%2]...)
		if err != nil {
			return err
		}
		_ = runInNamespace("tc qdisc del dev lo root") // fails harmlessly if no qdisc was added
		if err := errors.Join(
			t.scoreCase(c.name, c.culprit, "", d), others.Kill(), server.ClearCPUQuota(), server.ClearCPUs(),
			server.SetCPUShares(1024), server.SetIOLimit(dir.Dev, cgroup.IOLimit{}),
		); err != nil {
			return err
		}
	}
	return nil
}

// startInCgroup runs a script in a cgroup. wrapper is a command prefix, such as unshare or nsenter, that sets the
// script's namespaces.
func (t *scorer) startInCgroup(group *cgroup.Group, wrapper, script string) (pid int, err error) {
	cmd := exec.Command("sh", "-c", "read _; exec "+wrapper+` sh -c "$0"`, script)
	cmd.Dir = t.dir
	release, err := cmd.StdinPipe()
	if err != nil {
		return 0, err
	}
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	go cmd.Wait()
	if err := group.Add(cmd.Process.Pid); err != nil {
		return 0, errors.Join(err, cmd.Process.Kill())
	}
	return cmd.Process.Pid, release.Close()
}

func sleepContext(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
