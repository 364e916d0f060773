package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"brownout/internal/campaign/hunt"
	"brownout/internal/campaign/search"
)

const reportPollInterval = 250 * time.Millisecond

// hunt runs a hunt with default settings, and interrupts it once it has seen a planted bug, or confirmed a real one.
func (bn bench) hunt(b bug) (result, error) {
	if b.isReal {
		return bn.huntRealBug(b)
	}
	r, _, err := bn.huntUntil(b, "scenario.yaml", bn.huntTime, result.sawBug)
	return r, err
}

// huntRealBug interrupts and resumes the hunt at each failure with harm. The hunt then tries to reproduce that failure
// at once, and not up to five minutes later.
func (bn bench) huntRealBug(b bug) (result, error) {
	var seen result
	for searched := time.Duration(0); ; {
		isNews := func(r result) bool { return r.sawBug() && (r.isConfirmed || r.failedRun != seen.failedRun) }
		r, total, err := bn.huntUntil(b, operatedScenario, bn.huntTime-searched, isNews)
		// A confirmed failure to recover has no time in the report.
		if r.failedRun == seen.failedRun {
			r.after = seen.after
		} else if r.sawBug() && r.after == 0 {
			r.after = total
		}

		if err != nil || !isNews(r) || r.isConfirmed {
			if r.sawBug() && !r.isConfirmed {
				r.alarm = ""
				r.note += "; seen, but not confirmed"
			}
			return r, err
		}
		seen = r
		searched = min(total, bn.huntTime-time.Second)
	}
}

// huntUntil starts or resumes a hunt, and interrupts it once isDone returns true. searched includes earlier starts.
func (bn bench) huntUntil(
	b bug, scenario string, length time.Duration, isDone func(result) bool,
) (r result, searched time.Duration, err error) {
	cmd, out, err := bn.command(b, bn.seed, "hunt", scenario, "--for", length.Round(time.Second).String())
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return r, 0, err
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()

	for poll := time.Tick(reportPollInterval); ; {
		select {
		case exitErr := <-exited:
			r, searched, err = scoreHunt(out)
			if r.alarm == "" && exitErr != nil {
				r.note = fmt.Sprintf("%s; %v", r.note, exitErr)
			}
			return r, searched, err
		case <-poll:
			r, searched, _ = scoreHunt(out) // The report may not exist yet.
			if isDone(r) {
				err = cmd.Process.Signal(os.Interrupt)
				<-exited
				return r, searched, err
			}
		}
	}
}

// scoreHunt returns the first of a hunt's failures whose run shows harm, or else its last failure.
func scoreHunt(dir string) (r result, searched time.Duration, err error) {
	var report hunt.Report
	text, err := os.ReadFile(filepath.Join(dir, hunt.ReportFile))
	if err == nil {
		err = json.Unmarshal(text, &report)
	}
	if err != nil {
		return r, 0, err
	}

	for _, r = range failuresOf(report.Findings) {
		r.harm, err = harmOf(r.failedRun)
		if err != nil || r.harm != "" {
			break
		}
	}
	r.note = fmt.Sprintf("%d plans", report.Plans)
	return r, time.Duration(report.SearchTime), err
}

// failuresOf returns the confirmed failures first, and then the others with the latest first.
func failuresOf(all search.Findings) (failures []result) {
	for _, f := range all.Violations {
		failures = append(failures, result{alarm: f.Kind, after: time.Duration(f.After), failedRun: f.Run, isConfirmed: true})
	}
	for _, f := range all.FailedRecoveries {
		failures = append(failures, result{alarm: "no recovery", failedRun: f.Run, isConfirmed: true})
	}
	for _, f := range slices.Backward(all.UnconfirmedOrPending()) {
		failures = append(failures, result{alarm: f.Kind, after: time.Duration(f.After), failedRun: f.Run})
	}
	return failures
}

// harmByRun spares the polls from reading a failed run's logs again, which would take CPU time from the hunt.
var harmByRun = map[string]harm{}

func harmOf(runDir string) (harm, error) {
	if known, isKnown := harmByRun[runDir]; isKnown {
		return known, nil
	}

	found, err := findHarm(os.DirFS(runDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	harmByRun[runDir] = found
	return found, nil
}
