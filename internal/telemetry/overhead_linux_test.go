package telemetry_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// BenchmarkOverhead compares the testbed's CPU time with that of three kvserver nodes under load.
func BenchmarkOverhead(b *testing.B) {
	binary := brownoutBinary(b)
	for range b.N {
		o := runScenario(b, binary, `
target: {kind: kvserver, nodes: 3, disk: slowfs}
workload: {mix: {get: 50%, put: 50%}, load: {rate: 3000/s, clients: 64}}
timeline: {warmup: 1s, baseline: 15s}`).overhead
		b.ReportMetric(o.Ratio, "testbed/nodes")
		b.ReportMetric(float64(o.Nodes)/float64(o.For), "nodes-cpus")
		for _, p := range o.Parts.All() {
			b.ReportMetric(float64(*p.CPU)/float64(o.For), strings.ReplaceAll(p.Label, " ", "-")+"-cpus")
		}
		b.ReportMetric(0, "ns/op")
	}
}

// BenchmarkClusterSize measures the start time and the idle overhead of 3, 9 and 25 nodes. Each growth metric is the
// cost per node at 25 nodes divided by that at 9: 1 is linear, and 2.8 would be quadratic.
func BenchmarkClusterSize(b *testing.B) {
	binary := brownoutBinary(b)
	for range b.N {
		var each [3][3]float64 // start time, CPU and bytes per node, for each cluster size
		for i, nodes := range []int{3, 9, 25} {
			r := runScenario(b, binary, fmt.Sprintf(`
target: {kind: kvserver, nodes: %d}
workload: {load: {rate: 10/s, clients: 4}}
timeline: {warmup: 0s, baseline: 6s}`, nodes))
			seconds := time.Duration(r.overhead.For).Seconds()
			all := [3]float64{
				r.startupTime.Seconds(), time.Duration(r.overhead.Testbed).Seconds() / seconds, r.telemetryBytes / 1e3 / seconds,
			}
			for k, unit := range []string{"start-s", "cpus", "kB/s"} {
				b.ReportMetric(all[k], fmt.Sprintf("%dnodes-%s", nodes, unit))
				each[i][k] = all[k] / float64(nodes)
			}
		}
		for k, what := range []string{"start", "cpu", "size"} {
			b.ReportMetric(each[2][k]/each[1][k], what+"-growth")
		}
		b.ReportMetric(0, "ns/op")
	}
}

// brownoutBinary returns the path in $BROWNOUT, or else builds brownout and returns its path.
func brownoutBinary(b *testing.B) string {
	b.Helper()
	needs.Host(b, needs.Root)
	if binary := os.Getenv("BROWNOUT"); binary != "" {
		return binary
	}
	binary := filepath.Join(b.TempDir(), "brownout")
	cmd := exec.CommandContext(b.Context(), "go", "build", "-o", binary, "../../cmd/brownout")
	if text, err := cmd.CombinedOutput(); err != nil {
		b.Fatalf("build brownout: %v\n%s", err, text)
	}
	return binary
}

type measuredRun struct {
	overhead       run.Overhead
	startupTime    time.Duration
	telemetryBytes float64 // size of the telemetry file in bytes
}

func runScenario(b *testing.B, binary, scenario string) (r measuredRun) {
	b.Helper()
	dir := b.TempDir()
	file, out := filepath.Join(dir, "overhead.yaml"), filepath.Join(dir, "run")
	if err := os.WriteFile(file, []byte("version: 1\nname: overhead"+scenario), 0o644); err != nil {
		b.Fatal(err)
	}
	// A busy host may make the run inconclusive, but its result still includes the overhead.
	text, _ := exec.CommandContext(b.Context(), binary, "run", file, "--out", out).CombinedOutput()
	var result run.Result
	stored, _ := os.ReadFile(filepath.Join(out, run.ResultFile))
	up := regexp.MustCompile(`nodes up in ([0-9.a-z]+)`).FindSubmatch(text)
	info, err := os.Stat(filepath.Join(out, run.TelemetryFile))
	if json.Unmarshal(stored, &result) != nil || result.Overhead == nil || up == nil || err != nil {
		b.Fatalf("the run recorded no overhead:\n%s", text)
	}
	r.overhead, r.telemetryBytes = *result.Overhead, float64(info.Size())
	if r.startupTime, err = time.ParseDuration(string(up[1])); err != nil {
		b.Fatal(err)
	}
	return r
}
