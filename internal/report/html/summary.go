package html

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"strings"
	"time"

	"brownout/internal/report/text"
	"brownout/internal/run"
)

// A Summary is a run's entry in the list of runs. It is built from the run's result and manifest only.
type Summary struct {
	Run          string   `json:"run"` // name of the run's directory
	Scenario     string   `json:"scenario"`
	Started      string   `json:"started"`
	Target       string   `json:"target"`
	Verdict      string   `json:"verdict"` // a [run.Verdict], [VerdictRunning], [VerdictLinkedOutside], or "" if there is none
	Headline     string   `json:"headline"`
	Notes        []string `json:"notes,omitempty"` // warnings, the target's guarantee, and skipped checks
	Cause        string   `json:"cause"`
	P99Slowdown  float64  `json:"factor"`             // p99 in the fault phase divided by the baseline's; 0 if unknown
	IsLowerBound bool     `json:"at_least,omitempty"` // applies to P99Slowdown
	Lacks        []string `json:"lacks"`              // descriptions of the data that could not be read, with the reasons
	// Settings lists those in which the run differs from other runs of its scenario, as PATH=VALUE.
	Settings []string `json:"settings,omitempty"`
}

// Values of Summary.Verdict for runs without a verdict.
const (
	VerdictRunning       = "running"
	VerdictLinkedOutside = "elsewhere" // a symbolic link to a run outside the served directory
)

// activityTimeout is how long after its last write a run without a result is still considered to be running.
const activityTimeout = 15 * time.Second

// Summarize returns the summary of a run, including what could not be read.
func Summarize(fsys fs.FS, now time.Time) Summary {
	var missing missingContentList
	res, err := run.ReadResult(fsys)
	judged := err == nil
	running := errors.Is(err, fs.ErrNotExist) && now.Sub(lastWritten(fsys)) < activityTimeout
	if !judged {
		res = run.Result{}
		if !running {
			missing.add(missingVerdict, err)
		}
	}
	m, err := run.ReadManifest(fsys)
	if err != nil {
		m = run.Manifest{}
		missing.add("the start time", err)
	}
	if !judged {
		res.Scenario = m.Scenario
		res.Target = m.Target
	}
	s := Summary{
		Scenario: res.Scenario, Started: formatStartTime(m), Target: describeTarget(res.Target),
		Verdict: string(res.Verdict), Headline: headline(res), Lacks: []string{},
	}
	s.P99Slowdown, s.IsLowerBound = p99Slowdown(res)
	if judged {
		s.Cause = strings.Join(slowdownCauses(text.MarkSkippedChecks(res)), "; ")
		s.Notes = text.VerdictNotes(res)
	}
	if running {
		s.Verdict = VerdictRunning
		s.Headline = "This run is in progress or being analysed."
	}
	for _, g := range missing {
		s.Lacks = append(s.Lacks, fmt.Sprintf("%s. %s.", g.Lacks, g.Why))
	}
	return s
}

// lastWritten returns the latest modification time of a run's recorded files.
func lastWritten(fsys fs.FS) (last time.Time) {
	for _, name := range []string{run.ManifestFile, run.EventsFile, run.TelemetryFile, run.SpoolFile, run.HistoryFile} {
		if st, err := fs.Stat(fsys, name); err == nil && st.ModTime().After(last) {
			last = st.ModTime()
		}
	}
	return last
}

func describeTarget(t run.Target) string {
	if t.Kind == "" {
		return ""
	}
	return text.DescribeNodes(t)
}

// p99Slowdown returns the p99 latency of the fault phase divided by that of the baseline, or 0 if either is unknown.
func p99Slowdown(r run.Result) (factor float64, isLowerBound bool) {
	latencies := map[string]run.Quantiles{}
	for _, p := range r.Phases {
		latencies[p.Name] = p.Ops["all"].Response
	}

	baseline, fault := latencies["baseline"], latencies["fault"]
	if baseline.P99 <= 0 || baseline.IsLowerBound(baseline.P99) {
		return 0, false
	}
	return math.Round(100*float64(fault.P99)/float64(baseline.P99)) / 100, fault.IsLowerBound(fault.P99)
}
