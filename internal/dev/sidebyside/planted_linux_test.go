package sidebyside

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"brownout/kvserver"
)

// crashBugs are those of kvserver's deliberately planted bugs that a crash alone can expose.
var crashBugs = []string{
	"short-snapshot", "double-apply", "snapshot-names", "vote-not-stored", "ack-before-fsync", "snapshot-off-by-one",
}

// BenchmarkPlantedBugs searches for each of kvserver's planted bugs with both builds, and searches the correct kvserver
// with the current build. The metric "lost" counts the bugs that only the baseline build finds.
func BenchmarkPlantedBugs(b *testing.B) {
	if !strings.Contains(flag.Lookup("test.bench").Value.String(), "Planted") {
		fmt.Println("skipped BenchmarkPlantedBugs: takes an hour or more; run make bench BENCH=PlantedBugs")
		b.SkipNow()
	}
	baseline, current := prepareBuilds(b)
	for _, tt := range []struct {
		command, seed string
		limit         time.Duration
		bugs          []string
	}{
		{"crashtest", "1", benchDuration(b, time.Minute), crashBugs},
		{"hunt", "77", benchDuration(b, 5*time.Minute), kvserver.Bugs},
	} {
		total := map[string]int{}
		for _, bug := range tt.bugs {
			b.Run(tt.command+"/"+bug, func(b *testing.B) {
				found := func(x build) int {
					s := x.runSearch(b, tt.limit, tt.command, "--seed", tt.seed,
						"--set", "target.config.bug="+bug, "--set", "target.config.allow_bugs=true")
					n := min(len(s.Found), 1)
					total[x.name+"-found"] += n
					b.ReportMetric(float64(n), x.name+"-found")
					b.ReportMetric(s.wall.Seconds(), x.name+"-s")
					return n
				}
				for b.Loop() {
					total["lost"] += max(found(baseline)-found(current), 0)
				}
				b.ReportMetric(0, "ns/op")
			})
		}
		b.Run(tt.command+"/total", func(b *testing.B) {
			for unit, n := range total {
				b.ReportMetric(float64(n), unit)
			}
			b.ReportMetric(0, "ns/op")
		})
		b.Run(tt.command+"/correct", func(b *testing.B) {
			for b.Loop() {
				s := current.runSearch(b, tt.limit, tt.command, "--seed", tt.seed, "--collect")
				for _, f := range append(s.Found, s.Stuck...) {
					b.Log(f.Why)
				}
				trials := s.Plans + s.Tested
				if trials == 0 {
					b.Fatal("the search judged no plan and no crash point")
				}
				b.ReportMetric(float64(trials), "trials")
				s.reportCostPerTrial(b, trials, "trial")
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}
