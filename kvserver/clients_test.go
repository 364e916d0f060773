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

// The programs in clients/ use libraries for Redis with their defaults:
//
//	PROGRAM library single|cluster|once host:port,...
//
// Each prints "used" when it has done everything once. In a cluster it then goes on,
// whatever fails, until it has read a line: that there is a leader. Once all works
// again, it prints "back" and ends. With "once" it uses a cluster and ends.

// A redisLibrary is one that a program in clients/ uses.
type redisLibrary struct {
	name string
	argv []string // of the program, without its arguments
	once bool     // it does not survive the end of a cluster's node, whatever the server
}

// redisLibraries returns those that this host has. For each that it lacks a test is
// skipped that says how to get it, or fails with BROWNOUT_REQUIRE=clients.
func redisLibraries(t *testing.T) (all []redisLibrary) {
	t.Helper()
	missing := func(name, cure string) {
		t.Run(name, func(t *testing.T) {
			needs.Host(t, needs.Need{Name: "clients", External: true, Check: func() string { return cure }})
		})
	}
	program := filepath.Join(t.TempDir(), "clients")
	// The libraries are mostly generated code, and optimizing it takes most of a cold build.
	build := exec.CommandContext(t.Context(), "go", "build",
		"-gcflags=github.com/redis/...=-N -l -dwarf=false", "-ldflags=-s -w", "-o", program, ".")
	build.Dir = "clients"
	if out, err := build.CombinedOutput(); err != nil {
		missing("go-redis and rueidis", fmt.Sprintf("cd kvserver/clients && go mod download (%v: %.200s)", err, strings.ReplaceAll(string(out), "\n", " ")))
	} else {
		all = append(all, redisLibrary{"go-redis", []string{program}, false}, redisLibrary{"rueidis", []string{program}, false})
	}
	const node = "node"
	if why := needs.Node.Check(); why != "" {
		missing("ioredis and node-redis", "Node.js: "+why)
	} else if _, err := os.Stat("clients/node_modules/ioredis"); err != nil {
		missing("ioredis and node-redis", "npm ci --prefix kvserver/clients")
	} else {
		all = append(all, redisLibrary{"ioredis", []string{node, "clients/client.js"}, false}, redisLibrary{"node-redis", []string{node, "clients/client.js"}, false})
	}
	const python = "/usr/bin/python3" // Debian's own, for which its packages are
	if version, err := exec.CommandContext(t.Context(), python, "-c", "import redis; print(redis.__version__)").Output(); err != nil {
		missing("redis-py", "apt install python3-redis")
	} else {
		// Version 4 cannot ask for a cluster's form again when a node has gone: it fails to copy its own settings.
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

// TestExternalRedisLibraries has libraries use a store as a single server and as a cluster, of
// one shard and of several. One shard's leader is killed: they are to be back when it
// has a successor. That takes node-redis 5 s, after which it asks for a cluster's form.
func TestExternalRedisLibraries(t *testing.T) {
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
			k := startProcesses(t, 3, func(c *Config) { c.Shards, c.Log = shards, "memory"; c.Kick = c.Kick || shards > 1 })
			k.procLeaders(shards)
			lead := k.procLeader()
			redisTools(t, k.conf[lead].Client, shards)
			var addrs []string
			for _, p := range k.conf[0].Peers {
				addrs = append(addrs, p.Client)
			}
			slices.Reverse(addrs) // clients ask the first one first: a follower
			var used, users sync.WaitGroup
			led := make(chan struct{})
			for _, l := range libraries {
				if shards == 1 { // one node leads all
					used.Go(func() { useOnce(t, l, "single", k.conf[lead].Client) })
				}
				if l.once || shards > 1 {
					used.Go(func() { useOnce(t, l, "once", strings.Join(addrs, ",")) })
					continue
				}
				used.Add(1)
				users.Go(func() { useCluster(t, l, addrs, used.Done, led) })
			}
			used.Wait()
			if shards == 1 {
				k.kill(lead)
				k.procLeaders(shards)
			}
			close(led)
			users.Wait()
		})
	}
}

// procLeaders waits until all shards have leaders that serve.
func (k *testCluster) procLeaders(shards int) {
	k.tb.Helper()
	eventually(k.tb, "a leader of each shard", func() bool {
		led := map[int]bool{}
		for i, cmd := range k.procs {
			var st Status
			if cmd == nil || k.tryStatus(i, &st) != nil {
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

func useOnce(t *testing.T, l redisLibrary, mode, addrs string) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if out, err := exec.CommandContext(ctx, l.argv[0], append(l.argv[1:], l.name, mode, addrs)...).CombinedOutput(); err != nil {
		t.Errorf("%s, %s: %v\n%s", l.name, mode, err, out)
	}
}

// useCluster calls used when the library has done everything once, and waits until
// it is back behind led.
func useCluster(t *testing.T, l redisLibrary, addrs []string, used func(), led <-chan struct{}) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, l.argv[0], append(l.argv[1:], l.name, "cluster", strings.Join(addrs, ","))...)
	var errs strings.Builder
	cmd.Stderr = &errs
	in, err1 := cmd.StdinPipe()
	out, err2 := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil || err1 != nil || err2 != nil {
		used()
		t.Errorf("%s: %v, %v, %v", l.name, err, err1, err2)
		return
	}
	lines := bufio.NewScanner(out)
	first := lines.Scan() && lines.Text() == "used"
	used()
	var took time.Duration
	if first {
		<-led
		began := time.Now()
		io.WriteString(in, "led\n")
		first = lines.Scan() && lines.Text() == "back"
		took = time.Since(began)
	}
	if err := cmd.Wait(); err != nil || !first {
		t.Errorf("%s with a cluster: %v\n%s", l.name, err, errs.String())
	}
	t.Logf("%s was back after %v", l.name, took.Round(time.Millisecond))
}

// redisTools has Redis' own tools look at a cluster, if they are there.
func redisTools(t *testing.T, addr string, leaders int) {
	t.Helper()
	host, port, _ := strings.Cut(addr, ":")
	benchmark := []string{"redis-benchmark", "-h", host, "-p", port, "-t", "set,get", "-n", "200", "-q"}
	if leaders > 1 { // it refuses a cluster with one master, whatever the server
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
			continue // redisLibraries has said so
		}
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		out, err := exec.CommandContext(ctx, tt.argv[0], tt.argv[1:]...).CombinedOutput()
		if cancel(); err != nil || !strings.Contains(string(out), tt.want) {
			t.Errorf("%q: %v, want %q in\n%s", tt.argv, err, tt.want, out)
		}
	}
}
