package kvserver

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"brownout/internal/dev/needs"
)

// The programs in clients/ use Redis client libraries with their default settings:
//
//	PROGRAM library single|cluster|once host:port,...
//
// Each program prints "used" after it has run all its commands once. In mode "cluster" it then keeps sending commands
// and ignores failures until it reads a line from stdin, which signals that there is a leader. When all commands
// succeed again, it prints "back" and exits. In mode "once" it runs its commands against a cluster and exits.

// A redisLibrary is a Redis client library, with the program in clients/ that uses it.
type redisLibrary struct {
	name       string
	argv       []string // the program's command line, without the library, mode and addresses
	noFailover bool     // the library cannot survive the loss of a node, even with Redis itself
}

// redisLibraries returns the libraries installed on this host. For each missing library it adds a subtest that is
// skipped with installation instructions, or that fails with BROWNOUT_REQUIRE=clients.
func redisLibraries(t *testing.T) (all []redisLibrary) {
	t.Helper()
	missing := func(name, remedy string) {
		t.Run(name, func(t *testing.T) {
			needs.Host(t, needs.Need{Name: "clients", External: true, Check: func() string { return remedy }})
		})
	}
	program := filepath.Join(t.TempDir(), "clients")
	// The libraries are mostly generated code, and optimizing it takes most of a cold build.
	build := exec.CommandContext(t.Context(), "go", "build",
		"-gcflags=github.com/redis/...=-N -l -dwarf=false", "-ldflags=-s -w", "-o", program, ".")
	build.Dir = "clients"
	if out, err := build.CombinedOutput(); err != nil {
		missing("go-redis and rueidis", fmt.Sprintf("cd kvserver/clients && go mod download (%v: %.200s)", err,
			strings.ReplaceAll(string(out), "\n", " ")))
	} else {
		all = append(all, redisLibrary{"go-redis", []string{program}, false},
			redisLibrary{"rueidis", []string{program}, false})
	}
	const node = "node"
	if why := needs.Node.Check(); why != "" {
		missing("ioredis and node-redis", "Node.js: "+why)
	} else if _, err := os.Stat("clients/node_modules/ioredis"); err != nil {
		missing("ioredis and node-redis", "npm ci --prefix kvserver/clients")
	} else {
		all = append(all, redisLibrary{"ioredis", []string{node, "clients/client.js"}, false},
			redisLibrary{"node-redis", []string{node, "clients/client.js"}, false})
	}
	const python = "/usr/bin/python3" // Debian's python3-* packages are installed for this interpreter
	if version, err := exec.CommandContext(t.Context(), python, "-c",
		"import redis; print(redis.__version__)").Output(); err != nil {
		missing("redis-py", "apt install python3-redis")
	} else {
		// redis-py 4 cannot refresh the cluster topology after a node is lost: it fails to copy its own settings.
		old := strings.HasPrefix(string(version), "4.")
		all = append(all, redisLibrary{"redis-py", []string{python, "clients/client.py"}, old})
	}
	for _, tool := range []string{"redis-cli", "redis-benchmark"} {
		if _, err := exec.LookPath(tool); err != nil {
			missing(tool, "apt install redis-tools")
		}
	}
	return all
}

// TestExternalRedisClientLibrariesWorkAndSurviveFailover runs each library against kvserver as a single server and as a
// cluster, with one shard and with several. With one shard it kills the leader, and the libraries must recover once
// there is a new one. node-redis needs 5 s for that, after which it refreshes the cluster topology.
func TestExternalRedisClientLibrariesWorkAndSurviveFailover(t *testing.T) {
	if testing.Short() {
		t.Skip("builds programs, and waits for elections")
	}
	t.Parallel()
	libraries := redisLibraries(t)
	if len(libraries) == 0 {
		t.Skip("this host has no library for Redis")
	}
	for _, shards := range []int{1, 3} {
		t.Run(fmt.Sprintf("shards=%d", shards), func(t *testing.T) {
			k := startProcesses(t, 3, func(c *Config) {
				c.Shards = shards
				c.Log = "memory"
				c.Kick = c.Kick || shards > 1
				// The leader must not step down while the interpreters start and keep it from a CPU.
				const timeout = Duration(2 * time.Second)
				c.Heartbeat, c.Election, c.Lease = timeout, timeout, timeout
			})
			k.waitForShardLeaders(shards)
			lead := k.waitForLeaderProcess()
			runRedisTools(t, k.configs[lead].Client, shards)
			var addrs []string
			for _, p := range k.configs[0].Peers {
				addrs = append(addrs, p.Client)
			}
			slices.Reverse(addrs) // clients contact the first address first, so put a follower there
			var used, users sync.WaitGroup
			leaderElected := make(chan struct{})
			for _, l := range libraries {
				if shards == 1 { // one node is the leader for all keys, so a single-server client works
					used.Go(func() { runLibraryOnce(t, l, "single", k.configs[lead].Client) })
				}
				if l.noFailover || shards > 1 {
					used.Go(func() { runLibraryOnce(t, l, "once", strings.Join(addrs, ",")) })
					continue
				}
				used.Add(1)
				users.Go(func() { runLibraryThroughFailover(t, l, addrs, used.Done, leaderElected) })
			}
			used.Wait()
			if shards == 1 {
				k.kill(lead)
				k.waitForShardLeaders(shards)
			}
			close(leaderElected)
			users.Wait()
		})
	}
}

// waitForShardLeaders waits until each shard has a leader process that serves reads.
func (tc *testCluster) waitForShardLeaders(shards int) {
	tc.tb.Helper()
	eventually(tc.tb, "a leader of each shard", func() bool {
		led := map[int]bool{}
		for i, cmd := range tc.procs {
			var st Status
			if cmd == nil || tc.fetchStatus(i, &st) != nil {
				continue
			}
			if st.Readable {
				led[0] = true
			}
			for _, one := range st.Shards {
				if one.Readable {
					led[one.Shard] = true
				}
			}
		}
		return len(led) == shards
	})
}

// clientProgramTimeout ends a client program that hangs. It is long because many interpreters start at once, which
// takes tens of seconds on a busy host.
const clientProgramTimeout = 3 * time.Minute

// runLibraryOnce runs the library's program to its end in the given mode, and fails the test if the program fails.
func runLibraryOnce(t *testing.T, l redisLibrary, mode, addrs string) {
	ctx, cancel := context.WithTimeout(t.Context(), clientProgramTimeout)
	defer cancel()
	if out, err := exec.CommandContext(ctx, l.argv[0],
		append(l.argv[1:], l.name, mode, addrs)...).CombinedOutput(); err != nil {
		t.Errorf("%s, %s: %v\n%s", l.name, mode, err, out)
	}
}

// runLibraryThroughFailover runs the library's program in mode "cluster". It calls onFirstPassDone when the program has
// run all its commands once. After leaderElected is closed, it waits until the program has recovered.
func runLibraryThroughFailover(
	t *testing.T, l redisLibrary, addrs []string, onFirstPassDone func(), leaderElected <-chan struct{},
) {
	ctx, cancel := context.WithTimeout(t.Context(), clientProgramTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, l.argv[0], append(l.argv[1:], l.name, "cluster", strings.Join(addrs, ","))...)
	var errs strings.Builder
	cmd.Stderr = &errs
	in, err1 := cmd.StdinPipe()
	out, err2 := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil || err1 != nil || err2 != nil {
		onFirstPassDone()
		t.Errorf("%s: %v, %v, %v", l.name, err, err1, err2)
		return
	}
	lines := bufio.NewScanner(out)
	ok := lines.Scan() && lines.Text() == "used"
	onFirstPassDone()
	var took time.Duration
	if ok {
		<-leaderElected
		began := time.Now()
		io.WriteString(in, "led\n")
		ok = lines.Scan() && lines.Text() == "back"
		took = time.Since(began)
	}
	if err := cmd.Wait(); err != nil || !ok {
		t.Errorf("%s with a cluster: %v\n%s", l.name, err, errs.String())
	}
	t.Logf("%s was back after %v", l.name, took.Round(time.Millisecond))
}

// runRedisTools runs redis-cli and redis-benchmark against a cluster, if they are installed.
func runRedisTools(t *testing.T, addr string, leaders int) {
	t.Helper()
	host, port, _ := strings.Cut(addr, ":")
	benchmark := []string{"redis-benchmark", "-h", host, "-p", port, "-t", "set,get", "-n", "200", "-q"}
	if leaders > 1 { // redis-benchmark --cluster refuses any cluster that has only one master
		benchmark = append(benchmark, "--cluster")
	}
	for _, tt := range []struct {
		argv []string
		want string
	}{
		{[]string{"redis-cli", "--cluster", "check", addr}, "[OK] All 16384 slots covered."},
		{benchmark, "GET: "},
	} {
		if _, err := exec.LookPath(tt.argv[0]); err != nil {
			continue // redisLibraries has already reported the missing tool
		}
		ctx, cancel := context.WithTimeout(t.Context(), clientProgramTimeout)
		out, err := exec.CommandContext(ctx, tt.argv[0], tt.argv[1:]...).CombinedOutput()
		if cancel(); err != nil || !strings.Contains(string(out), tt.want) {
			t.Errorf("%q: %v, want %q in\n%s", tt.argv, err, tt.want, out)
		}
	}
}
