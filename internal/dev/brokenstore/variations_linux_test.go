package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// delayOfLoad is a fault on the links that the load uses. [testSetup.scenario] replaces LOADED with their nodes.
const delayOfLoad = "for: 1s, net.delay: {from: client, to: LOADED, add: 5ms}"

// A defect describes a broken store and its correct counterpart, which differ in one switch.
type defect struct {
	name           string // the switch that breaks the store
	commonSwitches string // switches that both the broken and the correct store have
	workload       string
	fault          string
	onFollower     bool     // only clients that read from the last follower can observe the defect
	isKVServerBug  bool     // whether name is a deliberate bug of kvserver, which is then tested instead of brokenstore
	commands       []string // the commands that are certain to inject the fault that exposes the defect
}

var defects = []defect{
	{name: "drops-writes", workload: "kv", fault: delayOfLoad, commands: []string{"run", "hunt", "crashtest"}},
	{name: "forgets-all", workload: "kv", fault: killFault, commands: []string{"run", "crashtest"}},
	{name: "no-fsync", workload: "kv", fault: powerLossFault, commands: []string{"run"}},
	{name: "keeps-half", commonSwitches: "slow-acks", workload: "txn", fault: killFault, commands: []string{"run"}},
	{name: "empty-follower", workload: "kv", fault: delayOfLoad, onFollower: true, commands: []string{"run", "hunt"}},
	{
		name: "empty-after-restart", workload: "kv", fault: "process.kill: {on: n3, restart: 300ms}", onFollower: true,
		commands: []string{"run"},
	},
	{
		name: "cas-ignores-expected", isKVServerBug: true, workload: "kv", fault: delayOfLoad,
		commands: []string{"run", "hunt"},
	},
}

// A testSetup combines a defect with a command, a load and a topology, none of which may change the verdict.
type testSetup struct {
	*defect
	command   string
	clients   int    // number of clients; 0 for the default
	endpoints string // a routing policy, or a node in front of the store: proxy or cache
	nodes     int
	shards    int
	password  string // value of DB_PASSWORD: a word that also occurs in the scenario, or ""
}

// parameters returns the setup's value for each of the varied parameters.
func (s testSetup) parameters() []string {
	return []string{
		s.name, s.command, fmt.Sprint("clients=", s.clients), s.endpoints, fmt.Sprint("nodes=", s.nodes),
		fmt.Sprint("shards=", s.shards), "password=" + s.password,
	}
}

// isObservable reports whether the load can see the defect at all.
func (s testSetup) isObservable() bool {
	spread := s.endpoints == "any" || s.endpoints == "round_robin"
	return !s.onFollower || (spread && s.nodes == 3)
}

// isPossible reports whether the setup can be built. brokenstore has shards only behind its proxy, and no transaction
// spans two shards. kvserver has neither a proxy nor environment variables.
func (s testSetup) isPossible() bool {
	if s.isKVServerBug {
		return s.endpoints != "proxy" && s.endpoints != "cache" && s.password == ""
	}
	return s.shards == 1 || (s.endpoints == "proxy" && s.workload == "kv" && s.nodes == 3)
}

func allSetups() (all []testSetup) {
	for i := range defects {
		for _, command := range defects[i].commands {
			for _, clients := range []int{0, 2, 32} {
				for _, endpoints := range []string{"leader", "any", "round_robin", "nearest", "proxy", "cache"} {
					for _, nodes := range []int{1, 3} {
						for _, password := range []string{"", "acknowledged"} {
							for _, shards := range []int{1, 3} {
								all = append(all, testSetup{&defects[i], command, clients, endpoints, nodes, shards, password})
							}
						}
					}
				}
			}
		}
	}
	return slices.DeleteFunc(all, func(s testSetup) bool { return !s.isObservable() || !s.isPossible() })
}

// selectPairwise returns a small set of setups that covers every pair of parameter values, in an order that depends
// only on the seed.
func selectPairwise(all []testSetup, seed uint64) (sample []testSetup) {
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	covered := map[[2]string]bool{}
	uncovered := func(s testSetup) (pairs [][2]string) {
		at := s.parameters()
		for i, a := range at {
			for _, b := range at[:i] {
				if !covered[[2]string{a, b}] {
					pairs = append(pairs, [2]string{a, b})
				}
			}
		}
		return pairs
	}
	for {
		best := slices.MaxFunc(all, func(a, b testSetup) int { return cmp.Compare(len(uncovered(a)), len(uncovered(b))) })
		pairs := uncovered(best)
		if pairs == nil {
			return sample
		}
		for _, p := range pairs {
			covered[p] = true
		}
		sample = append(sample, best)
	}
}

// kvserverTarget returns the scenario's target for a kvserver with the deliberate bug, or without it.
func (s testSetup) kvserverTarget(broken bool) string {
	bug := "none"
	if broken {
		bug = s.name
	}
	return fmt.Sprintf("{kind: kvserver, nodes: %d, config: {shards: %d, bug: %s, allow_bugs: true}}",
		s.nodes, s.shards, bug)
}

// execTarget returns the scenario's target for the broken or the correct store, and the endpoints of its load.
func (s testSetup) execTarget(broken bool) (target, endpoints string) {
	switches := s.commonSwitches
	follower := ""
	if broken && s.onFollower {
		follower = s.name
	} else if broken {
		switches += " " + s.name
	}
	store := fmt.Sprintf("{command: './brokenstore serve {ip}:7000 {data} %s'}", switches)
	forward := "./brokenstore forward {ip}:7000 {data} {store.addr}"
	leader := "leader: store, "
	groups := []string{"store: " + store}
	switch {
	case s.shards == 3:
		groups = append(groups, "second: "+store, "third: "+store)
		forward += ",{second.addr},{third.addr}"
		leader = ""
	case s.nodes == 3:
		follow := forward + " heartbeats"
		groups = append(groups, "second: {command: '"+follow+"'}", "third: {command: '"+follow+" "+follower+"'}")
	}
	endpoints = s.endpoints
	if front, ok := map[string]string{"proxy": "", "cache": "caches"}[endpoints]; ok {
		endpoints = "front"
		groups = append(groups, "front: {replica: false, command: '"+forward+" "+front+"'}")
	}
	return fmt.Sprintf("{kind: exec, port: 7000, client: ./brokenstore client, %senv: {DB_PASSWORD: '%s'}, "+
		"guarantees: {durability: always, consistency: linearizable}, groups: {%s}}",
		leader, s.password, strings.Join(groups, ", ")), endpoints
}

// scenario returns the scenario file for the broken or the correct store.
func (s testSetup) scenario(broken bool) string {
	target, endpoints := s.execTarget(broken)
	mix := map[string]string{"kv": "mix: {get: 50%, put: 50%}, "}[s.workload]
	if s.isKVServerBug {
		target = s.kvserverTarget(broken)
		mix = "mix: {get: 40%, put: 30%, cas: 30%}, "
	}
	load := "rate: 200/s"
	if s.clients > 0 {
		load += fmt.Sprint(", clients: ", s.clients)
	}
	loaded := "all"
	if endpoints == "front" {
		loaded = endpoints
	}
	return fmt.Sprintf(`version: 1
name: variation
target: %s
workload: {kind: %s, %sendpoints: %s, load: {%s}}
timeline:
  baseline: 1s
  faults: [{at: 0s, %s}]
  recovery: 2s
expect: [no acknowledged write is lost]
`, target, s.workload, mix, endpoints, load, strings.ReplaceAll(s.fault, "LOADED", loaded))
}

// These are exit codes of brownout.
const (
	exitPass         = 0
	exitViolation    = 3
	exitInconclusive = 4
)

// run returns the exit code and the output of the setup's command.
func (s testSetup) run(t *testing.T, bin, outDir string, broken bool) (int, []byte) {
	dir := t.TempDir()
	if err := os.Link(filepath.Join(bin, "brokenstore"), filepath.Join(dir, "brokenstore")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "scenario.yaml"), []byte(s.scenario(broken)), 0o644); err != nil {
		t.Fatal(err)
	}
	args := []string{s.command, "scenario.yaml", "--seed", "1", "--out", outDir}
	if s.command != "run" {
		args = append(args, "--for", "15s", "--jobs", "1", "--shrink", "0", "--tries", "1")
	}
	cmd := exec.CommandContext(t.Context(), filepath.Join(bin, "brownout"), args...)
	cmd.Dir = dir
	printed, _ := cmd.CombinedOutput() // the exit code is the result
	return cmd.ProcessState.ExitCode(), printed
}

// checkHistoryIsCorrect requires that a run checked its history, even if a slow host made it inconclusive.
func checkHistoryIsCorrect(t *testing.T, runDir string) {
	t.Helper()
	result, err := run.ReadResult(os.DirFS(runDir))
	failOnError(t, err)
	if c := result.Consistency; c.Verdict != "ok" || c.Evidence.N == 0 {
		t.Errorf("consistency is %s, with the evidence %+v: %s", c.Verdict, c.Evidence, c.Why)
	}
	if d := result.Durability; d.Verdict != "ok" || d.Evidence.N == 0 {
		t.Errorf("durability is %s, with the evidence %+v: %s", d.Verdict, d.Evidence, d.Why)
	}
}

// This test runs one setup. With BROWNOUT_BUGS set, it runs enough setups to cover every pair of parameter values.
func TestLiveBrokenStoreIsCaughtAcrossSubcommandsWorkloadsAndTopologies(t *testing.T) {
	needs.Host(t, needs.Root)
	t.Parallel()
	bin := builtBinariesDir(t)
	all := os.Getenv("BROWNOUT_BUGS") != ""
	setups := selectPairwise(allSetups(), 1)
	if !all { // skip hunt and crashtest, which take too long
		i := slices.IndexFunc(setups, func(s testSetup) bool { return s.command == "run" && s.endpoints == "cache" })
		setups = setups[i : i+1]
	}
	var inconclusive atomic.Int64
	var runs sync.WaitGroup
	for _, s := range setups {
		for kind, want := range map[string]int{"broken": exitViolation, "correct": exitPass} {
			runs.Go(func() {
				clusterSlots <- struct{}{}
				defer func() { <-clusterSlots }()
				t.Run(strings.Join(append(s.parameters(), kind), "/"), func(t *testing.T) {
					outDir := filepath.Join(t.ArtifactDir(), "out")
					code, printed := s.run(t, bin, outDir, want == exitViolation)
					if code == exitInconclusive && want == exitPass {
						inconclusive.Add(1)
						t.Logf("inconclusive:\n%s", printed)
					} else if code != want {
						t.Errorf("exit %d, want %d:\n%s", code, want, printed)
					}
					if want == exitPass && s.command == "run" {
						checkHistoryIsCorrect(t, outDir)
					}
				})
			})
		}
	}
	runs.Wait()
	t.Logf("%d of %d correct stores were inconclusive", inconclusive.Load(), len(setups))
	if all && 20*int(inconclusive.Load()) > len(setups) {
		t.Error("more than 5 % of the correct stores were inconclusive; is the host idle?")
	}
}
