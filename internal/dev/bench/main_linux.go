// Command kvbench compares kvserver with etcd and Redis on one host. It is a separate module, so that building brownout
// does not download etcd.
//
// Each replicated system runs three nodes in network namespaces behind one switch, with a namespace for the clients.
// All systems stay up, and one is under load at a time. Every round measures all systems; the report has the median and
// range of the ratios within a round. Absolute numbers hold only for that host and time. faults_linux.go adds the
// latency under faults.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"go.etcd.io/etcd/server/v3/etcdmain"
	"golang.org/x/sys/unix"

	"brownout/internal/sys/proc"
	"brownout/kvserver/kvload"
)

const (
	numKeys   = 10_000
	valueSize = 256
	maxConns  = 16 // connections that the clients share, unless each client has its own
)

// These name kvserver with its default settings, and without pipelining.
const (
	ourName         = "brownout"
	oneInFlightName = "one in flight"
)

// minSpeedupOfPipelining is the share of the throughput with one entry in flight that kvserver must keep in each case.
const minSpeedupOfPipelining = 0.95

func main() {
	if filepath.Base(os.Args[0]) == "etcd" {
		// Use a third of the CPUs, as each of brownout's three nodes does. This makes etcd faster.
		runtime.GOMAXPROCS((runtime.NumCPU() + 2) / 3)
		etcdmain.Main(os.Args)
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), unix.SIGINT, unix.SIGTERM)
	err := runBenchmarks(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "kvbench:", err)
		os.Exit(1)
	}
}

// A benchCase is one load under which all systems are measured: an operation and a number of clients.
type benchCase struct {
	name          string
	isRead        bool
	clients       int
	connPerClient bool               // true if each client has its own connection
	minSpeedup    map[string]float64 // goals for kvserver's throughput, as a multiple of each named system's
	p99Reference  string             // name of a system whose p99 latency kvserver must not exceed, or ""
}

var benchCases = []benchCase{
	{name: "put", clients: 1, minSpeedup: map[string]float64{"etcd": 1.1}},
	{name: "put", clients: 100, minSpeedup: map[string]float64{"etcd": 3}, p99Reference: "etcd"},
	{name: "put, own connections", clients: 100, connPerClient: true},
	{name: "put", clients: 500, minSpeedup: map[string]float64{"etcd": 5}},
	// Redis' own benchmark (redis-benchmark -c 500) gives each client a connection.
	{name: "put, own connections", clients: 500, connPerClient: true, minSpeedup: map[string]float64{"redis": 0.6}},
	{name: "linearizable read", isRead: true, clients: 1},
	{name: "linearizable read", isRead: true, clients: 100, minSpeedup: map[string]float64{"etcd": 5}},
	{name: "linearizable read, own connections", isRead: true, clients: 100, connPerClient: true},
}

// A sample is the measurement of one system in one case and one round.
type sample struct {
	kvload.Result
	cpuMicrosPerOp float64 // CPU time per operation in µs, summed over the system's servers
}

// A system is a running store that is part of the comparison.
type system interface {
	name() string
	runLoad(ctx context.Context, p benchCase, warm, d time.Duration) (kvload.Result, error)
	pids() []int
}

func runBenchmarks(ctx context.Context) (err error) {
	var (
		brownout = flag.String("brownout", "bin/brownout", "the `binary` that is compared")
		against  = flag.String("against", "", "also another `binary` of brownout, as it was before a change")
		skip     = flag.String("skip", "", "`systems` that are left out: etcd, redis, or both with a comma")
		only     = flag.String("only", "", "only points whose names match this `expression`, as in ^put/1$")
		rounds   = flag.Int("rounds", 5, "how often everything is measured")
		d        = flag.Duration("time", time.Second, "one measurement takes this long")
		warm     = flag.Duration("warm", 300*time.Millisecond, "and this long before it counts")
		dir      = flag.String("dir", "",
			"where all data live; default a new directory beside this program, since /tmp may be memory")
	)
	flag.Parse()
	if os.Geteuid() != 0 {
		return errors.New("network namespaces need root")
	}
	wanted, err := regexp.Compile(*only)
	if err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	skipped := strings.FieldsFunc(*skip, func(r rune) bool { return r == ',' })
	for _, name := range skipped {
		if name != "etcd" && name != "redis" {
			return fmt.Errorf("-skip: %q is none of etcd, redis", name)
		}
	}
	if *dir == "" {
		var self string
		if self, err = os.Executable(); err == nil {
			*dir, err = os.MkdirTemp(filepath.Dir(self), "kvbench-")
		}
	} else {
		err = os.MkdirAll(*dir, 0o755)
	}
	if err != nil {
		return err
	}
	*dir, err = filepath.Abs(*dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(*dir)) }()

	// The runs under faults come first, while no other system is up.
	faults := &faultBench{brownout: *brownout, dir: *dir, withEtcd: !slices.Contains(skipped, "etcd")}
	if err := faults.measure(ctx, *rounds, wanted); err != nil {
		return err
	}

	n, err := newNetwork(ctx, 3)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.close()) }()

	var systems []system
	oneInFlight := kvserverVariant{name: oneInFlightName, binary: *brownout, portOffset: 200, maxInFlight: 1}
	for _, candidate := range []struct {
		name  string
		start func(context.Context) (system, error)
	}{
		{ourName, kvserverVariant{name: ourName, binary: *brownout}.starter(n, *dir)},
		{oneInFlightName, oneInFlight.starter(n, *dir)},
		{"before", kvserverVariant{name: "before", binary: *against, portOffset: 100}.starter(n, *dir)},
		{"etcd", func(ctx context.Context) (system, error) { return startEtcd(ctx, n, *dir) }},
		{"redis", func(ctx context.Context) (system, error) { return startRedis(ctx, n, *dir) }},
	} {
		if (candidate.name == "before" && *against == "") || slices.Contains(skipped, candidate.name) {
			continue
		}
		s, err := candidate.start(ctx)
		if errors.Is(err, errNotInstalled) {
			fmt.Fprintf(os.Stderr, "=== SKIPPED: %v ===\n", err)
			continue
		}
		if err != nil {
			return err
		}
		systems = append(systems, s)
	}
	m := &benchRunner{systems: systems, dir: *dir, warmup: *warm, duration: *d, samples: map[string][]sample{}}
	for r := range *rounds {
		for _, p := range benchCases {
			if !wanted.MatchString(fmt.Sprintf("%s/%d", p.name, p.clients)) {
				continue
			}
			if err := m.measure(ctx, r, p); err != nil {
				return err
			}
		}
	}
	return errors.Join(m.report(), faults.report())
}

// A benchRunner puts load on the systems and collects the measurements.
type benchRunner struct {
	systems          []system
	dir              string
	warmup, duration time.Duration

	samples           map[string][]sample // the samples of all rounds, by benchCase.sampleKey
	fsyncLatencies    []time.Duration     // median fdatasync latencies, measured between the loads
	externalCPUShares []float64           // for each load, the share of CPU time that other processes used
	repeatedCount     int                 // number of attempts that were repeated because the disk stalled
	disturbedCount    int                 // number of measurements kept although the disk stalled in every attempt
}

// These constants control when a measurement is repeated because the disk stalled.
const (
	maxAttempts    = 4
	maxFsyncSpread = 4 // largest allowed ratio of the slowest to the fastest fdatasync latency
)

// measure takes one sample of each system in one case. If the disk stalled or a system completed no operation, it takes
// all samples again, up to maxAttempts times in total.
func (r *benchRunner) measure(ctx context.Context, round int, p benchCase) error {
	for attempt := 1; ; attempt++ {
		samples, fsyncLatencies, err := r.measureOnce(ctx, round, p)
		if err != nil {
			return err
		}
		disturbed := slices.Max(fsyncLatencies) > maxFsyncSpread*slices.Min(fsyncLatencies)
		for _, s := range samples {
			disturbed = disturbed || s.Ops == 0
		}
		if disturbed && attempt < maxAttempts {
			r.repeatedCount++
			continue
		}
		if disturbed {
			r.disturbedCount++
		}
		r.fsyncLatencies = append(r.fsyncLatencies, fsyncLatencies...)
		for _, i := range slices.Sorted(maps.Keys(samples)) {
			s := samples[i]
			r.samples[i] = append(r.samples[i], s)
			fmt.Fprintf(os.Stderr, "round %d: %-50s %8.0f/s  p50 %v\n", round+1, i, s.PerSecond(),
				s.Quantile(0.5).Round(time.Microsecond))
		}
		return nil
	}
}

// measureOnce loads each system in turn, and measures the fdatasync latency before and after each load. The order of
// the systems rotates with the round.
func (r *benchRunner) measureOnce(
	ctx context.Context, round int, p benchCase,
) (samples map[string]sample, fsyncLatencies []time.Duration, err error) {
	samples = map[string]sample{}
	for i := range len(r.systems) + 1 {
		f, err := fsyncP50(r.dir)
		if err != nil {
			return nil, nil, err
		}
		fsyncLatencies = append(fsyncLatencies, f)
		if i == len(r.systems) {
			break
		}
		s := r.systems[(i+round)%len(r.systems)]
		if p.connPerClient && s.name() == "etcd" {
			continue // etcd's client library multiplexes requests over shared connections
		}
		if err := ctx.Err(); err != nil {
			return nil, nil, err
		}
		host, err := proc.ReadHost()
		if err != nil {
			return nil, nil, err
		}
		all := r.ownCPU()
		own := cpuTimeOf(s)
		res, err := s.runLoad(ctx, p, r.warmup, r.duration)
		if err != nil {
			return nil, nil, fmt.Errorf("%s, %s by %d clients: %w", s.name(), p.name, p.clients, err)
		}
		own = cpuTimeOf(s) - own
		after, err := proc.ReadHost()
		if err != nil {
			return nil, nil, err
		}
		spent := after.CPU.Sub(host.CPU)
		r.externalCPUShares = append(r.externalCPUShares,
			max(0, (spent.Busy()-r.ownCPU()+all).Seconds()/spent.Total().Seconds()))
		x := sample{Result: res}
		if res.Ops > 0 {
			x.cpuMicrosPerOp = own.Seconds() * 1e6 / float64(res.Ops) * r.duration.Seconds() / (r.warmup +
				r.duration).Seconds()
		}
		samples[p.sampleKey(s)] = x
	}
	return samples, fsyncLatencies, nil
}

// ownCPU returns the CPU time that this process and all systems have used so far.
func (r *benchRunner) ownCPU() (all time.Duration) {
	for _, s := range r.systems {
		all += cpuTimeOf(s)
	}
	if st, err := proc.ReadStat(os.Getpid()); err == nil {
		all += st.User + st.System
	}
	return all
}

func (c benchCase) sampleKey(s system) string {
	return fmt.Sprint(c.name, "/", c.clients, "/", s.name())
}

func cpuTimeOf(s system) (all time.Duration) {
	for _, pid := range s.pids() {
		if st, err := proc.ReadStat(pid); err == nil {
			all += st.User + st.System
		}
	}
	return all
}

// report prints the table of results, and whether the goals were reached.
func (r *benchRunner) report() error {
	systems := r.systems
	got := r.samples
	fsyncLatencies := r.fsyncLatencies
	w := tabwriter.NewWriter(os.Stdout, 0, 8, 2, ' ', 0)
	fmt.Fprintln(w, "operation\tclients\tsystem\tper second\tp50 µs\tp99 µs\tserver CPU µs\tbrownout is\tp99 is\tgoal")
	for _, p := range benchCases {
		ours := got[p.sampleKey(systems[0])]
		for _, s := range systems {
			g := got[p.sampleKey(s)]
			if len(g) == 0 {
				continue
			}
			us := func(q float64) string {
				return formatMedianAndRange(g, "%.0f",
					func(s sample) float64 { return float64(s.Quantile(q).Nanoseconds()) / 1e3 })
			}
			fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t%s\t%s\t", p.name, p.clients, s.name(),
				formatMedianAndRange(g, "%.0f", func(s sample) float64 { return s.PerSecond() }), us(0.5), us(0.99),
				formatMedianAndRange(g, "%.1f", func(s sample) float64 { return s.cpuMicrosPerOp }))
			if s.name() == systems[0].name() {
				fmt.Fprintln(w, "\t\t")
				continue
			}
			faster := ratiosByRound(ours, g, func(a, b sample) float64 { return a.PerSecond() / b.PerSecond() })
			tail := ratiosByRound(ours, g,
				func(a, b sample) float64 { return float64(a.Quantile(0.99)) / float64(b.Quantile(0.99)) })
			goal := ""
			want := p.minSpeedup[s.name()]
			if s.name() == oneInFlightName {
				want = minSpeedupOfPipelining
			}
			if want > 0 {
				goal = fmt.Sprintf("≥ %gx: ", want) + goalStatus(median(faster) >= want)
			}
			if p.p99Reference == s.name() {
				goal += ", p99 no worse: " + goalStatus(median(tail) <= 1)
			}
			fmt.Fprintf(w, "%s\t%s\t%s\n", formatRatios(faster), formatRatios(tail), goal)
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	slices.Sort(fsyncLatencies)
	if len(fsyncLatencies) > 0 {
		f := fsyncLatencies[len(fsyncLatencies)/2]
		fmt.Printf("\nfdatasync of 512 appended bytes: p50 %v (median of %d readings between the measurements, %v to %v)\n",
			f.Round(time.Microsecond), len(fsyncLatencies), fsyncLatencies[0].Round(time.Microsecond),
			fsyncLatencies[len(fsyncLatencies)-1].Round(time.Microsecond))
		if g := got[benchCases[0].sampleKey(systems[0])]; len(g) > 0 {
			x := make([]float64, len(g))
			for i := range g {
				x[i] = float64(g[i].Quantile(0.5)) / float64(2*f+100*time.Microsecond)
			}
			fmt.Printf("one client's put p50 is %s (2 fdatasync p50 + 100 µs); goal ≤ 1.3x: %s\n", formatRatios(x),
				goalStatus(median(x) <= 1.3))
		}
	}
	if len(r.externalCPUShares) > 0 {
		fmt.Printf("others used %.0f %% of the CPUs (median; at most %.0f %%); %d points were measured again because the disk stalled, %d were kept although it did\n",
			100*median(r.externalCPUShares), 100*slices.Max(r.externalCPUShares), r.repeatedCount, r.disturbedCount)
	}
	return nil
}

// goalStatus returns "reached" or "MISSED" for a goal. A miss is a result of the benchmark, and no error.
func goalStatus(ok bool) string {
	if ok {
		return "reached"
	}
	return "MISSED"
}

// ratiosByRound returns the ratio between the samples of a and b for each round.
func ratiosByRound(a, b []sample, ratio func(a, b sample) float64) []float64 {
	var x []float64
	for i := range min(len(a), len(b)) {
		x = append(x, ratio(a[i], b[i]))
	}
	return x
}

func median(x []float64) float64 {
	if len(x) == 0 {
		return 0
	}
	x = slices.Sorted(slices.Values(x))
	return x[len(x)/2]
}

func formatRatios(x []float64) string {
	if len(x) == 0 {
		return ""
	}
	return fmt.Sprintf("%.2fx (%.2f–%.2f)", median(x), slices.Min(x), slices.Max(x))
}

// formatMedianAndRange formats the median, minimum and maximum of one metric of the samples.
func formatMedianAndRange(g []sample, format string, metric func(sample) float64) string {
	var x []float64
	for _, s := range g {
		x = append(x, metric(s))
	}
	return fmt.Sprintf(format+" ("+format+"–"+format+")", median(x), slices.Min(x), slices.Max(x))
}

// fsyncP50 returns the median time of appending 512 bytes to a file in dir and calling fdatasync.
func fsyncP50(dir string) (time.Duration, error) {
	f, err := os.CreateTemp(dir, "floor")
	if err != nil {
		return 0, err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	var took []time.Duration
	block := make([]byte, 512)
	for range 100 {
		start := time.Now()
		if _, err := f.Write(block); err != nil {
			return 0, err
		}
		if err := unix.Fdatasync(int(f.Fd())); err != nil {
			return 0, err
		}
		took = append(took, time.Since(start))
	}
	slices.Sort(took)
	return took[len(took)/2], nil
}
