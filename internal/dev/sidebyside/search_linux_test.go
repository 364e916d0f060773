package sidebyside

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/dev/needs"
)

// A searchReport has the fields of crashtest.json and hunt.json that the benchmarks use.
type searchReport struct {
	processTimes

	Took time.Duration `json:"took_ns"`
	// Reproducing is the time for confirming failures, which is not part of the wall time of a search.
	Reproducing time.Duration `json:"reproduce_ns"`
	Plans       int           `json:"plans"`
	Tested      int           `json:"points_tested"`
	Coverage    struct {
		Points    int `json:"points"`
		Tried     int `json:"points_tried"`
		Identical int `json:"points_identical"`
	} `json:"coverage"`
	Time    map[string]time.Duration `json:"time"`
	Found   []struct{ Why string }   `json:"found"`
	Stuck   []struct{ Why string }   `json:"stuck"`
	Stopped string                   `json:"stopped"`
}

// runSearch runs the crashtest or hunt command for the given time; a limit of 0 selects the command's default. It
// resumes a search that gives up early.
func (x build) runSearch(b *testing.B, limit time.Duration, args ...string) (s searchReport) {
	b.Helper()
	const attempts = 3
	out := x.newOutputDir(b)
	for range attempts {
		all := slices.Concat(args, []string{"--shrink", "0"})
		if limit > 0 {
			all = append(all, "--for", (limit - s.wall).Round(time.Second).String())
		}
		s.Stopped = ""
		c := x.runAndReadReport(b, all, out, args[0]+".json", &s)
		s.processTimes = processTimes{s.wall + c.wall, s.cpu + c.cpu}
		if s.Stopped != "" {
			b.Logf("the %s build stopped after %v: %s", x.name, s.wall.Round(time.Second), s.Stopped)
		}
		if s.Stopped == "" || limit-s.wall < time.Second {
			break
		}
	}
	s.wall -= s.Reproducing
	return s
}

// runCrashtestWithoutRepeats runs a crashtest for the given time. A crashtest with time to spare repeats crash points.
// If the repeats exceed 10 %, the result is that of a crashtest without a time limit, which tests each point once.
func (x build) runCrashtestWithoutRepeats(b *testing.B, limit time.Duration, args []string) searchReport {
	b.Helper()
	s := x.runSearch(b, limit, args...)
	if repeats := s.Tested - s.Coverage.Tried; repeats > s.Coverage.Tried/10 {
		return x.runSearch(b, 0, args...)
	}
	return s
}

// reportCostPerTrial reports a search's time per tested crash point or fault plan. unit is "point", "plan" or "trial",
// for the names of the metrics. Runs overlap, so the times of the search's stages add up to more than the wall time.
func (s searchReport) reportCostPerTrial(b *testing.B, trials int, unit string) {
	b.ReportMetric(s.wall.Seconds(), "wall-s")
	b.ReportMetric(float64(len(s.Found)+len(s.Stuck)), "findings")
	if trials == 0 {
		return
	}
	each := func(d time.Duration) float64 { return d.Seconds() * 1e3 / float64(trials) }
	b.ReportMetric(each(s.cpu), "cpu-ms/"+unit)
	for part, d := range s.Time {
		b.ReportMetric(each(d), strings.TrimSuffix(part, "_ns")+"-ms/"+unit)
	}
}

func perMinute(n int, d time.Duration) float64 { return float64(n) / d.Minutes() }

// BenchmarkCrashPoints compares how many distinct crash points a crashtest tries per minute of wall time, including its
// recording run and the reproduction of its findings. The metric executed-ratio excludes the points that were skipped
// for an identical disk state, and search-ratio excludes the time spent on reproductions.
func BenchmarkCrashPoints(b *testing.B) {
	baseline, current := prepareBuilds(b)
	limit := benchDuration(b, 70*time.Second)
	measure := func(b *testing.B, target ...string) {
		args := slices.Concat([]string{"crashtest", "--collect", "--seed", "1"}, target)
		for b.Loop() {
			was := baseline.runCrashtestWithoutRepeats(b, limit, args)
			now := current.runCrashtestWithoutRepeats(b, limit, args)
			c := now.Coverage
			before := perMinute(was.Coverage.Tried, was.wall)
			reportComparison(b, "points/min", "ratio", before, perMinute(c.Tried, now.wall))
			if executed := was.Coverage.Tried - was.Coverage.Identical; executed > 0 {
				b.ReportMetric(perMinute(c.Tried-c.Identical, now.wall)/perMinute(executed, was.wall), "executed-ratio")
				b.ReportMetric(perMinute(c.Tried, now.Took)/perMinute(was.Coverage.Tried, was.Took), "search-ratio")
			}
			b.ReportMetric(float64(c.Tried), "points-tried")
			b.ReportMetric(float64(c.Points), "points-known")
			now.reportCostPerTrial(b, c.Tried-c.Identical, "point")
		}
	}
	b.Run("postgresql", func(b *testing.B) {
		requireOrSkip(b, needsPostgres, needs.Program("python3"))
		dir := b.TempDir()
		mustRun(b, ".", "cp", "testdata/postgresql.yaml", repoRoot+"/docs/examples/postgresql/client.py", dir)
		measure(b, filepath.Join(dir, "postgresql.yaml"))
	})
	b.Run("redis", func(b *testing.B) {
		requireOrSkip(b, needs.Program("redis-server"))
		measure(b, "--target", "redis", "--nodes", "1", "--set", "target.config.appendfsync=always")
	})
	b.Run("etcd", func(b *testing.B) { measure(b, etcdFlags(b, current)...) })
}

// BenchmarkHuntPlans compares how many random fault plans the hunt command tests on three etcd nodes in a minute of
// wall time.
func BenchmarkHuntPlans(b *testing.B) {
	baseline, current := prepareBuilds(b)
	limit := benchDuration(b, time.Minute)
	args := append([]string{"hunt", "--collect", "--seed", "1"}, etcdFlags(b, current)...)
	for b.Loop() {
		was := baseline.runSearch(b, limit, args...)
		now := current.runSearch(b, limit, args...)
		reportComparison(b, "plans/min", "ratio", perMinute(was.Plans, was.wall), perMinute(now.Plans, now.wall))
		if was.Plans > 0 {
			b.ReportMetric(perMinute(now.Plans, now.Took)/perMinute(was.Plans, was.Took), "search-ratio")
		}
		now.reportCostPerTrial(b, now.Plans, "plan")
	}
}

// etcdFlags compiles one version of etcd for both brownout builds to use, and returns the flags for a cluster of three
// nodes.
func etcdFlags(b *testing.B, x build) []string {
	b.Helper()
	const version = "3.7.4"
	mustRun(b, ".", x.path, "target", "build", "etcd@"+version)
	return []string{"--target", "etcd", "--nodes", "3", "--set", "target.config.version=" + version}
}
