package faults_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/dev/needs"
	"brownout/internal/stats"
)

// garbageMain collects garbage, and prints each increase of the pause time that runtime/metrics reports.
func garbageMain() {
	sample := []metrics.Sample{{Name: "/cpu/classes/gc/pause:cpu-seconds"}}
	before := 0.0
	fmt.Println("ready")
	for range time.Tick(50 * time.Millisecond) {
		runtime.GC()
		metrics.Read(sample)
		now := 1000 * sample[0].Value.Float64() / float64(runtime.GOMAXPROCS(0))
		fmt.Printf("metric %f\n", now-before)
		before = now
	}
}

// These patterns capture the length of a pause in milliseconds.
var (
	goPausePattern     = regexp.MustCompile(`\+([\d.]+) ms clock`)
	jvmPausePattern    = regexp.MustCompile(`(?m)Pause .* ([\d.]+)ms$`)
	nodePausePattern   = regexp.MustCompile(`([\d.]+) / [\d.]+ ms`)
	metricPausePattern = regexp.MustCompile(`metric ([\d.]+)`)
)

// A collectingNode runs a program that prints its GC log and its metrics.
type collectingNode struct {
	bench  faults.Bench
	output string
}

func startCollectingNode(t *testing.T, script string) collectingNode {
	bench, n := startScriptNode(t, "cd /data; exec >>output 2>&1\n"+script)
	c := collectingNode{bench, filepath.Join(n.Data(), "output")}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.read())
		}
	})
	waitUntil(t, "the program", func() bool { return strings.Contains(c.read(), "ready") })
	return c
}

const goGarbageScript = "GODEBUG=gctrace=1 exec /brownout _garbage"

func startCollectingGoCluster(t *testing.T) *cluster.Cluster {
	return startCollectingNode(t, goGarbageScript).bench.Cluster
}

func (c collectingNode) read() string {
	text, _ := os.ReadFile(c.output) // empty until the script has started
	return string(text)
}

// pausesIn returns the pauses that a program has printed, split into those of about length or more, and the others.
func pausesIn(output string, pattern *regexp.Regexp, length time.Duration) (long, short []time.Duration) {
	for _, match := range pattern.FindAllStringSubmatch(output, -1) {
		millis, _ := strconv.ParseFloat(match[1], 64)
		pause := time.Duration(millis * float64(time.Millisecond))
		if pause >= length-time.Millisecond {
			long = append(long, pause)
		} else {
			short = append(short, pause)
		}
	}
	return long, short
}

// lengthenPauses injects gc.pause, and returns it with its meter.
func (c collectingNode) lengthenPauses(t *testing.T, d faults.Dose) (faults.Injection, faults.Meter) {
	t.Helper()
	provider := supportedProvider(t, c.bench, "gc.pause", "runtime")
	m, err := provider.(fault.MeteredProvider).NewMeter(siteN1, d)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := m.Baseline(t.Context()); err != nil {
		t.Fatal(err)
	}
	inj, err := provider.Inject(t.Context(), siteN1, d)
	if err != nil {
		t.Fatal(err)
	}
	return inj, m
}

// healAndMeasure returns the measurement of the whole fault.
func healAndMeasure(t *testing.T, inj faults.Injection, m faults.Meter, d faults.Dose) measureResult {
	t.Helper()
	if err := inj.Heal(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitHealed(t, m)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	return measureOnce(ended, t, m, d)
}

func TestLiveSingleGCPauseLengthensOneCollectionInTheLogAndTheMetrics(t *testing.T) {
	t.Parallel()
	c := startCollectingNode(t, goGarbageScript)
	d := faults.Dose{"length_ns": 300 * ms}
	inj, m := c.lengthenPauses(t, d)

	<-inj.(fault.FiniteInjection).Done()
	before := strings.Count(c.read(), "metric")
	waitUntil(t, "more collections", func() bool { return strings.Count(c.read(), "metric") >= before+3 })

	r := healAndMeasure(t, inj, m, d)
	if r.value("lengthened_n") != 1 || r.value("collections_n") < 3 {
		t.Errorf("measured %v, want 1 of at least 3 collections", r.Values)
	}
	for _, pattern := range []*regexp.Regexp{goPausePattern, metricPausePattern} {
		long, _ := pausesIn(c.read(), pattern, d.Duration("length"))
		if long == nil {
			t.Errorf("no long pause matches %s", pattern)
		}
	}
}

func TestLiveHealLetsAGCPauseReachItsLength(t *testing.T) {
	t.Parallel()
	c := startCollectingNode(t, goGarbageScript)
	d := faults.Dose{"length_ns": 400 * ms, "every_ns": 401 * ms} // the node is nearly always in a pause
	inj, m := c.lengthenPauses(t, d)
	before := strings.Count(c.read(), "metric")
	waitUntil(t, "collections", func() bool { return strings.Count(c.read(), "metric") >= before+2 })
	clock.Sleep(t.Context(), 100*time.Millisecond)

	r := healAndMeasure(t, inj, m, d)
	if r.value("n") == 0 || r.value("n") != r.value("lengthened_n") {
		t.Errorf("measured %v, want only whole pauses", r.Values)
	}
}

func TestLiveGCPauseIsRefusedForAProgramWithoutACollector(t *testing.T) {
	t.Parallel()
	c := startCollectingNode(t, "echo ready; exec sleep 600")
	err := supportedProvider(t, c.bench, "gc.pause", "runtime").(fault.Preparer).Prepare(t.Context(), nil)
	if !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("Prepare = %v, want a refusal", err)
	}
}

// garbageScript returns a script that runs a source file from testdata.
func garbageScript(t *testing.T, program, flags, file, mode string) string {
	needs.Host(t, needs.Program(program))
	path, _ := exec.LookPath(program)
	path, _ = filepath.EvalSymlinks(path)
	source, err := os.ReadFile(filepath.Join("testdata", file))
	if err != nil {
		t.Fatal(err)
	}
	// V8 does not flush its log.
	return fmt.Sprintf("cat >%s <<'EOF'\n%sEOF\nexec stdbuf -oL %s %s %[1]s %[5]s", file, source, path, flags, mode)
}

func TestAccuracyLengthenedGCPausesShowInLogsAndMetrics(t *testing.T) {
	needs.QuietHost(t)
	t.Run("go", func(t *testing.T) { checkLoggedPauses(t, goGarbageScript, goPausePattern) })

	for _, mode := range []string{"young", "full"} {
		t.Run("node-"+mode, func(t *testing.T) {
			const flags = "--trace-gc --expose-gc --max-semi-space-size=1"
			checkLoggedPauses(t, garbageScript(t, "node", flags, "garbage.js", mode), nodePausePattern)
		})
	}

	for _, name := range []string{
		"Serial-young", "Serial-full", "Parallel-young", "Parallel-full", "G1-young", "G1-full", "Z-full", "Shenandoah-full",
	} {
		t.Run("java-"+name, func(t *testing.T) {
			collector, mode, _ := strings.Cut(name, "-")
			flags := "-Xmx128m -Xmn8m -Xlog:gc,gc+phases -XX:TieredStopAtLevel=1 -XX:+UnlockExperimentalVMOptions " +
				"-XX:+IgnoreUnrecognizedVMOptions -XX:-ScavengeBeforeFullGC -XX:+Use" + collector + "GC"
			checkLoggedPauses(t, garbageScript(t, "java", flags, "Garbage.java", mode), jvmPausePattern)
		})
	}
}

// checkLoggedPauses checks that a program reports as many long pauses as the meter, and that they exceed its other pauses
// by the requested length.
func checkLoggedPauses(t *testing.T, script string, logPattern *regexp.Regexp) {
	c := startCollectingNode(t, script)
	waitUntil(t, "the warm-up", func() bool { return strings.Count(c.read(), "metric") >= 2 })

	for _, length := range []time.Duration{50 * time.Millisecond, 200 * time.Millisecond} {
		every := length + 250*time.Millisecond
		d := faults.Dose{"length_ns": int64(length), "every_ns": int64(every)}
		inj, m := c.lengthenPauses(t, d)
		start := len(c.read())
		clock.Sleep(t.Context(), 5*every-10*time.Millisecond)

		r := healAndMeasure(t, inj, m, d)
		if !r.isVerified() {
			t.Errorf("not verified: %s (%v)", r.Why, r.err)
		}
		clock.Sleep(t.Context(), 100*time.Millisecond) // the program prints its last metric

		for _, pattern := range []*regexp.Regexp{logPattern, metricPausePattern} {
			long, short := pausesIn(c.read()[start:], pattern, length)
			added := stats.Quantile(long, 0.5) - stats.Quantile(short, 0.5)
			t.Logf("%s: %d of %d pauses were %v longer", pattern, len(long), len(slices.Concat(long, short)), added)

			// A full collection's own work varies by several milliseconds.
			ownSpread := stats.Quantile(short, 0.9) - stats.Quantile(short, 0.1)
			if len(long) != int(r.value("lengthened_n")) || (added-length).Abs() > length/10+ownSpread {
				t.Errorf("the program reports %v, but the meter %s", long, r.Why)
			}
		}
	}
}
