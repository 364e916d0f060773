// Command raftbugs measures how many bugs brownout finds without being told about them. It plants them, one at a time,
// in a small service on hashicorp/raft and etcd-io/raft, and prints a Markdown table. The set "real" has open bugs of
// hashicorp/raft instead. A failure counts only if the nodes' own record of that run shows harm. At the end, package
// factcheck verifies what brownout has said about the runs. Run it as root, in the root of the repository.
//
//	raftbugs [-mode MODE] [-set SET] [-only NAME,...]
//
// The modes are:
//
//	hunt     a hunt with default settings on each bug
//	minute   the built-in scenario raft-minute on each bug
//	harm     the scenario that was written for each bug; it must show the harm
//	correct  a hunt on each library without a bug; it must find nothing
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"brownout/internal/stats"
)

// noBugs are the two services without a known bug. Their names switch nothing on.
var noBugs = []bug{allFixed, {name: "correct-etcd", library: etcd}}

func main() {
	var bn bench
	flag.StringVar(&bn.brownout, "brownout", "bin/brownout", "the brownout `binary`")
	flag.StringVar(&bn.dir, "out", "runs/raftbugs-"+time.Now().Format("20060102-150405"), "new `directory` for the runs")
	flag.Uint64Var(&bn.seed, "seed", 1, "the seed of the hunts and runs")
	flag.DurationVar(&bn.huntTime, "for", 2*time.Minute, "the length of each hunt")
	mode := flag.String("mode", "hunt", "hunt, minute, harm or correct")
	set := flag.String("set", "training", "the planted bugs (training, test or all), or real")
	only := flag.String("only", "", "comma-separated `names` of bugs, in place of a set")
	flag.Parse()

	if err := measure(bn, *mode, *set, *only); err != nil {
		fmt.Fprintln(os.Stderr, "raftbugs:", err)
		os.Exit(1)
	}
}

func measure(bn bench, mode, set, only string) (err error) {
	selected, err := selectBugs(set, only)
	if err != nil {
		return err
	}
	if bn.brownout, err = filepath.Abs(bn.brownout); err != nil {
		return err
	}
	if bn.dir, err = filepath.Abs(bn.dir); err != nil {
		return err
	}

	trial := bn.hunt
	isUnexpected := func(result) bool { return false }
	switch mode {
	case "hunt":
	case "minute":
		trial = func(b bug) (result, error) { return bn.runMinute(b) }
	case "harm":
		trial = bn.showHarm
		isUnexpected = func(r result) bool { return r.harm == "" }
	case "correct":
		if only == "" {
			selected = noBugs
		}
		isUnexpected = func(r result) bool { return r.alarm != "" }
	default:
		return fmt.Errorf("-mode %s: want hunt, minute, harm or correct", mode)
	}

	if err := prepare(bn.dir); err != nil {
		return err
	}
	results, err := runTrials(selected, trial)
	if err != nil {
		return err
	}

	if slices.ContainsFunc(results, isUnexpected) {
		err = errors.New("a result is not what this mode requires; the runs are in " + bn.dir)
	}
	if slices.ContainsFunc(results, func(r result) bool { return r.alarm != "" }) { // A hunt keeps no passing runs.
		err = errors.Join(err, checkStatements(bn.dir))
	}
	return err
}

// checkStatements verifies the verdicts and the stories of the runs below dir against their raw files.
func checkStatements(dir string) error {
	cmd := exec.Command("go", "test", "-count=1", "-run", "^TestStatementsOfOtherRuns", "./internal/dev/factcheck")
	cmd.Env = append(os.Environ(), "BROWNOUT_FACTCHECK="+dir)

	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("check the statements of the runs: %w\n%s", err, output)
	}
	fmt.Println("No verdict or story contradicts its run's files.")
	return nil
}

func selectBugs(set, only string) (selected []bug, err error) {
	if only != "" {
		all := slices.Concat(allBugs(), noBugs)
		for name := range strings.SplitSeq(only, ",") {
			i := slices.IndexFunc(all, func(b bug) bool { return b.name == name })
			if i < 0 {
				return nil, fmt.Errorf("-only: there is no bug %s; see %s/bugs.go", name, sourceDir)
			}
			selected = append(selected, all[i])
		}
		return selected, nil
	}

	if set == "real" {
		return realBugs, nil
	}
	if !slices.Contains([]string{"training", "test", "all"}, set) {
		return nil, fmt.Errorf("-set %s: want training, test, all or real", set)
	}
	isLeftOut := func(b bug) bool { return set != "all" && b.isHeldOut != (set == "test") }
	return slices.DeleteFunc(slices.Clone(bugs), isLeftOut), nil
}

// runTrials prints a row as each trial ends, and then the totals.
func runTrials(selected []bug, trial func(bug) (result, error)) (results []result, err error) {
	fmt.Println("| bug | library | area | brownout reports | the nodes' record shows | after | note |")
	fmt.Println("|---|---|---|---|---|--:|---|")

	var times []time.Duration
	for _, b := range selected {
		r, err := trial(b)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", b.name, err)
		}
		results = append(results, r)

		after := ""
		if r.sawBug() {
			times = append(times, r.after)
			after = fmt.Sprintf("%.0f s", r.after.Seconds())
		}
		cells := []string{b.name, b.library, b.area, cmp.Or(r.alarm, "nothing"), string(r.harm), after, r.note}
		fmt.Println("|", strings.Join(cells, " | "), "|")
	}

	fmt.Printf("\nSeen: %d of %d", len(times), len(selected))
	if times != nil {
		fmt.Printf(", after a median of %.0f s", stats.Quantile(times, 0.5).Seconds())
	}
	fmt.Println()
	return results, nil
}
