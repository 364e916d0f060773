package sidebyside

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
)

const (
	baselineCommit = "ec9af98c"
	repoRoot       = "../../.."
)

var needsPostgres = needs.File("/usr/lib/postgresql/15/bin/postgres")

// A build is one of the two brownout binaries that are compared.
type build struct{ name, path string }

// prepareBuilds returns the two binaries to compare, and compiles them if necessary.
func prepareBuilds(b *testing.B) (baseline, current build) { return prepareBuildsOf(b, baselineCommit) }

func prepareBuildsOf(b *testing.B, commit string) (baseline, current build) {
	b.Helper()
	requireOrSkip(b, needs.Root)
	baseline = build{"baseline", os.Getenv("BROWNOUT_BASELINE")}
	if baseline.path == "" {
		baseline.path = buildBaseline(b, commit)
	}
	current = build{"current", os.Getenv("BROWNOUT")}
	if current.path == "" {
		current.path = filepath.Join(b.TempDir(), "brownout")
		compile(b, repoRoot, current.path)
	}
	return baseline, current
}

func buildBaseline(b *testing.B, commit string) string {
	b.Helper()
	binary, err := filepath.Abs(filepath.Join(repoRoot, "bin", "brownout-"+commit))
	if err != nil {
		b.Fatal(err)
	}
	if _, err := os.Stat(binary); err == nil {
		return binary
	}
	requireOrSkip(b, needs.Need{Name: "history", Check: func() string {
		if err := exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
			return "git does not find commit " + commit + "; in a shallow clone, run git fetch --unshallow"
		}
		return ""
	}})
	source := b.TempDir()
	mustRun(b, repoRoot, "git", "archive", "-o", filepath.Join(source, "source.tar"), commit)
	mustRun(b, source, "tar", "-xf", "source.tar")
	compile(b, source, binary)
	return binary
}

func compile(b *testing.B, source, binary string) {
	b.Helper()
	mustRun(b, source, "env", "CGO_ENABLED=0", "go", "build", "-o", binary, "./cmd/brownout")
}

func mustRun(b *testing.B, dir, program string, args ...string) {
	b.Helper()
	cmd := exec.CommandContext(b.Context(), program, args...)
	cmd.Dir = dir
	if text, err := cmd.CombinedOutput(); err != nil {
		b.Fatalf("%v: %v\n%s", cmd, err, text)
	}
}

// requireOrSkip is like [needs.Host], but also prints why it skips. For a benchmark, go test prints the reason only
// with -v.
func requireOrSkip(b *testing.B, all ...needs.Need) {
	b.Helper()
	for _, n := range all {
		if missing := n.Check(); missing != "" {
			fmt.Printf("skipped %s: needs %s: %s\n", b.Name(), n.Name, missing)
		}
	}
	needs.Host(b, all...)
}

// benchDuration returns the length of one search or load: BROWNOUT_BENCH_FOR if it is set, and otherwise fallback.
func benchDuration(b *testing.B, fallback time.Duration) time.Duration {
	b.Helper()
	d, err := time.ParseDuration(cmp.Or(os.Getenv("BROWNOUT_BENCH_FOR"), fallback.String()))
	if err != nil {
		b.Fatalf("BROWNOUT_BENCH_FOR: %v", err)
	}
	return d
}

// newOutputDir returns an unused path for --out.
func (x build) newOutputDir(b *testing.B) string {
	b.Helper()
	parent := filepath.Join(cmp.Or(os.Getenv("BROWNOUT_BENCH_OUT"), b.TempDir()), b.Name())
	if err := os.MkdirAll(parent, 0o755); err != nil {
		b.Fatal(err)
	}
	return filepath.Join(parent, fmt.Sprint(x.name, "-", time.Now().UnixMilli()))
}

// A processTimes is the wall and CPU time of a process, including the descendants that it waited for.
type processTimes struct{ wall, cpu time.Duration }

// runAndReadReport runs a brownout command and decodes a file of its output directory into report. It ignores the exit
// code, which is also nonzero for findings and inconclusive runs.
func (x build) runAndReadReport(b *testing.B, args []string, out, file string, report any) processTimes {
	b.Helper()
	cmd := exec.CommandContext(b.Context(), x.path, args...)
	cmd.Args = append(cmd.Args, "--out", out)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	began := time.Now()
	text, exit := cmd.CombinedOutput()
	wall := time.Since(began)
	stored, err := os.ReadFile(filepath.Join(out, file))
	if err := cmp.Or(err, json.Unmarshal(stored, report), os.WriteFile(out+".log", text, 0o644)); err != nil {
		b.Fatalf("%v (%v): %v\n%s", cmd, exit, err, text)
	}
	return processTimes{wall, cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()}
}

// reportComparison reports a metric of both builds, and current ÷ baseline as the metric named ratio.
func reportComparison(b *testing.B, unit, ratio string, baseline, current float64) {
	b.Helper()
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(baseline, "baseline-"+unit)
	b.ReportMetric(current, unit)
	if baseline == 0 {
		b.Logf("no %s: the baseline has 0 %s; use an idle host or a longer BROWNOUT_BENCH_FOR", ratio, unit)
		return
	}
	b.ReportMetric(current/baseline, ratio)
}
