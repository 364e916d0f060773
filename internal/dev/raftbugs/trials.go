package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"brownout/internal/run"
)

// maxHarmRuns is how often a bug's own scenario may run until it shows the harm.
const maxHarmRuns = 4

// A bench runs brownout on the service.
type bench struct {
	brownout string // the absolute path of the binary
	dir      string // has the service and its scenarios
	seed     uint64
	huntTime time.Duration
}

// A result is the outcome of one trial on one bug.
type result struct {
	// alarm is the failure that brownout has reported, or "".
	alarm string
	// harm is what the nodes' record of that run shows. An alarm without it does not count.
	harm  harm
	after time.Duration // the time until the alarm
	note  string

	failedRun   string // the directory of a hunt's run that raised the alarm
	isConfirmed bool   // whether the hunt reports that failure as a finding
}

func (r result) sawBug() bool { return r.alarm != "" && r.harm != "" }

// command returns a brownout command for the service with bug b, and its output directory.
func (bn bench) command(
	b bug, seed uint64, verb, scenario string, flags ...string,
) (cmd *exec.Cmd, out string, err error) {
	out = filepath.Join(bn.dir, fmt.Sprint(b.name, "-", seed))
	cmd = exec.Command(bn.brownout, verb, scenario,
		"--out", out,
		"--seed", fmt.Sprint(seed),
		"--set", "target.env.RAFT_LIBRARY="+b.library,
		"--set", "target.env.RAFT_BUG="+b.name,
	)
	cmd.Args = append(cmd.Args, flags...)
	cmd.Dir = bn.dir

	log, err := os.OpenFile(out+".log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	cmd.Stdout = log
	cmd.Stderr = log
	return cmd, out, err
}

// showHarm runs the scenario that was written for a bug, until the nodes' record shows its harm.
func (bn bench) showHarm(b bug) (r result, err error) {
	for i := uint64(0); i < maxHarmRuns && err == nil && r.harm == ""; i++ {
		r, err = bn.runOnce(b, bn.seed+i, filepath.Join("harm", b.harm+".yaml"))
		r.note = fmt.Sprintf("run %d of %s", i+1, b.harm)
	}
	return r, err
}

// runMinute runs the service's scenario as a user would extend it.
func (bn bench) runMinute(b bug) (result, error) {
	scenario, err := os.ReadFile(filepath.Join(bn.dir, "scenario.yaml"))
	if err != nil {
		return result{}, err
	}

	scenario = append(scenario, "extends: raft-minute\n"...)
	if err := os.WriteFile(filepath.Join(bn.dir, "minute.yaml"), scenario, 0o644); err != nil {
		return result{}, err
	}
	return bn.runOnce(b, bn.seed, "minute.yaml")
}

func (bn bench) runOnce(b bug, seed uint64, scenario string) (r result, err error) {
	cmd, out, err := bn.command(b, seed, "run", scenario, "--no-stacks")
	if err != nil {
		return r, err
	}
	began := time.Now()
	_ = cmd.Run() // The result has the verdict.
	r.after = time.Since(began)

	res, err := run.ReadResult(run.FS(out))
	if err != nil {
		return r, fmt.Errorf("%w; see %s.log", err, out)
	}
	switch res.Verdict {
	case run.Violation, run.Fail:
		r.alarm = string(res.Reason)
	case run.Inconclusive:
		r.note = "inconclusive: " + res.Why
	}

	r.harm, err = findHarm(os.DirFS(out))
	return r, err
}
