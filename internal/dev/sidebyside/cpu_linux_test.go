package sidebyside

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// BenchmarkTestbedCPU compares the CPU time that brownout itself uses during the load of an ordinary run, as each build
// records it. The metric process-ratio does not depend on that accounting: it covers the whole command, including the
// nodes.
func BenchmarkTestbedCPU(b *testing.B) {
	baseline, current := prepareBuilds(b)
	load := "timeline.baseline=" + benchDuration(b, 10*time.Second).String()
	for _, tt := range []struct {
		name  string
		needs []needs.Need
	}{
		{"kvserver_100", nil},
		{"sysbench_100", []needs.Need{needsPostgres, needs.Program("sysbench")}},
		{"kvserver_3000", nil},
		{"kvserver_3000_delay", nil},
		{"kvserver_100_slowfs", nil},
		{"kvserver_3000_slowfs", nil},
	} {
		b.Run(tt.name, func(b *testing.B) {
			requireOrSkip(b, tt.needs...)
			file, slowfs := strings.CutSuffix(tt.name, "_slowfs")
			args := []string{"run", "testdata/" + file + ".yaml", "--set", load}
			if slowfs {
				args = append(args, "--set", "target.disk=slowfs")
			}
			cpus := func(o run.Overhead) float64 { return float64(o.Testbed) / float64(o.For) }
			var wasCPUs, nowCPUs float64 // sums over all pairs of runs, whose number BENCHTIME sets, as in 5x
			var wasProcess, nowProcess time.Duration
			for b.Loop() {
				was, wasCost := baseline.measureOverhead(b, args)
				now, nowCost := current.measureOverhead(b, args)
				wasCPUs += cpus(was)
				nowCPUs += cpus(now)
				wasProcess += wasCost.cpu
				nowProcess += nowCost.cpu
				b.ReportMetric(was.Ratio, "baseline-testbed/nodes")
				b.ReportMetric(now.Ratio, "testbed/nodes")
			}
			pairs := float64(b.N)
			reportComparison(b, "cpus", "ratio", wasCPUs/pairs, nowCPUs/pairs)
			reportComparison(b, "process-cpu-s", "process-ratio", wasProcess.Seconds()/pairs, nowProcess.Seconds()/pairs)
		})
	}
}

func (x build) measureOverhead(b *testing.B, args []string) (run.Overhead, processTimes) {
	b.Helper()
	var result struct {
		Why      string
		Overhead run.Overhead
	}
	c := x.runAndReadReport(b, args, x.newOutputDir(b), run.ResultFile, &result)
	if result.Overhead.Ratio == 0 {
		b.Fatalf("the %s build recorded no overhead: %s", x.name, result.Why)
	}
	return result.Overhead, c
}
