// Command releasedbugs measures which known bugs of released stores a hunt finds without being told about them. It
// hunts each release, attributes each finding to a fix, and prints Markdown tables. Run it as root.
//
//	releasedbugs [-releases etcd@3.5.2,...] [-set SET] [-- FLAGS OF THE HUNT]
//
// A finding counts for a known bug if its scenario fails on the last version with that bug, and passes on the first
// without it. A hunt that is already in the output directory is only scored.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"brownout/internal/campaign/hunt"
)

// A bench runs brownout on released stores.
type bench struct {
	brownout  string
	dir       string
	huntFlags []string
}

func main() {
	var bn bench
	flag.StringVar(&bn.brownout, "brownout", "bin/brownout", "the brownout `binary`")
	flag.StringVar(&bn.dir, "out", "runs/releasedbugs-"+time.Now().Format("20060102-150405"), "`directory` for the runs")
	releases := flag.String("releases", huntedReleases, "comma-separated `releases` to hunt")
	set := flag.String("set", "training", "the bugs whose results are shown: training or all")
	flag.Parse()
	bn.huntFlags = flag.Args()

	if err := bn.measure(strings.Split(*releases, ","), *set); err != nil {
		fmt.Fprintln(os.Stderr, "releasedbugs:", err)
		os.Exit(1)
	}
}

func (bn bench) measure(releases []string, set string) error {
	if set != "training" && set != "all" {
		return fmt.Errorf("-set %s: want training or all", set)
	}
	if err := os.MkdirAll(bn.dir, 0o755); err != nil {
		return err
	}

	board := newScoreboard(os.Stdout, set == "all")
	for _, name := range releases {
		hunted, err := parseRelease(name)
		if err != nil {
			return err
		}
		report, err := bn.huntOnce(hunted)
		if err != nil {
			return err
		}

		for _, f := range report.Confirmed() {
			a, err := attribute(hunted, f.Kind, func(r release) (bool, error) { return bn.failsOn(r, f) })
			if err != nil {
				return fmt.Errorf("%s: %w", f.File, err)
			}
			board.add(hunted, f, a)
		}
	}
	board.printTotals()
	return nil
}

// huntOnce returns the report of the hunt on a release, and runs that hunt if there is none.
func (bn bench) huntOnce(r release) (hunt.Report, error) {
	dir := filepath.Join(bn.dir, r.String())
	if _, err := os.Stat(filepath.Join(dir, hunt.ReportFile)); errors.Is(err, fs.ErrNotExist) {
		args := []string{"hunt", "--collect", "--seed", "1", "--target", r.store, "--set", r.override(), "--out", dir}
		if err := errors.Join(bn.build(r), bn.runLogged(dir+".log", append(args, bn.huntFlags...)...)); err != nil {
			return hunt.Report{}, err
		}
	}

	report, _, err := hunt.Read(dir)
	return report, err
}

// build makes brownout build a release, unless it has done so before.
func (bn bench) build(r release) error {
	if output, err := exec.Command(bn.brownout, "target", "build", r.String()).CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", r, err, output)
	}
	return nil
}

// runLogged runs brownout with its output in the file logPath. It ignores the exit code, which is a verdict.
func (bn bench) runLogged(logPath string, args ...string) error {
	log, err := os.Create(logPath)
	if err != nil {
		return err
	}

	cmd := exec.Command(bn.brownout, args...)
	cmd.Stdout = log
	cmd.Stderr = log
	err = cmd.Run()
	if _, hasExited := errors.AsType[*exec.ExitError](err); hasExited {
		err = nil
	}
	return errors.Join(err, log.Close())
}
