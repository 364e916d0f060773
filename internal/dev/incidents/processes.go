package incidents

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/run"
)

const (
	// observationFile is the file in a run's directory that holds the run's [observation].
	observationFile = "diagnose-pid.json"
	// The observation starts after observationDelay, and lies inside the incident's 5 s.
	observationDelay  = 300 * time.Millisecond
	observationLength = 3500 * time.Millisecond
	phasePollInterval = 100 * time.Millisecond
)

// An observation is the answer of "diagnose --pid" about the nodes of a run.
type observation struct {
	PIDs      map[string]int `json:"pids"` // the main process of each node
	Diagnosis run.Diagnosis  `json:"diagnosis"`
}

// observeProcesses diagnoses the nodes' processes during the incident of the run whose process is runPID, and saves the
// observation in runDir. ctx ends when the run does.
func (opt Options) observeProcesses(ctx context.Context, runPID int, runDir string) error {
	if err := waitForPhase(ctx, runDir, "fault"); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return errors.New("the run ended at the start of the incident")
	case <-time.After(observationDelay):
	}
	pids := nodeProcesses(runPID)
	if len(pids) == 0 {
		return errors.New("found no process of a node")
	}
	args := []string{"--for", observationLength.String()}
	for _, pid := range pids {
		args = append(args, "--pid", strconv.Itoa(pid))
	}
	diagnosis, err := opt.diagnose(context.WithoutCancel(ctx), args...)
	if err != nil {
		return err
	}
	text, err := json.Marshal(observation{PIDs: pids, Diagnosis: diagnosis})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(runDir, observationFile), text, 0o644)
}

// waitForPhase returns when the events of the run in runDir show that the phase has begun.
func waitForPhase(ctx context.Context, runDir, phase string) error {
	isStart := func(e run.Event) bool { return e.Type == run.PhaseStarted && e.Phase == phase }
	for {
		// The file may be missing or end in half a line while the run writes it. The next poll reads it again.
		events, _ := run.ReadEvents(os.DirFS(runDir))
		if slices.ContainsFunc(events, isStart) {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the run ended before its %s phase: see %s", phase, runDir)
		case <-time.After(phasePollInterval):
		}
	}
}

// readProcessAnswer returns the saved observation's answer, with node names in place of process names.
func readProcessAnswer(runDir string) (run.SlowTime, error) {
	text, err := os.ReadFile(filepath.Join(runDir, observationFile))
	if err != nil {
		return run.SlowTime{}, fmt.Errorf("%w: record the run with --pid", err)
	}
	var saved observation
	if err := json.Unmarshal(text, &saved); err != nil {
		return run.SlowTime{}, fmt.Errorf("read %s: %w", observationFile, err)
	}
	return saved.answer(), nil
}

func (o observation) answer() run.SlowTime {
	suspects := slices.Clone(o.Diagnosis.Suspects)
	for node, pid := range o.PIDs {
		for i := range suspects {
			if strings.Contains(suspects[i].Node, fmt.Sprintf("[%d]", pid)) {
				suspects[i].Node = node
			}
		}
	}
	return run.SlowTime{Text: o.Diagnosis.Text, Suspects: suspects}
}
