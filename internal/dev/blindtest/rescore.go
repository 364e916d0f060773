package blindtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"brownout/internal/dev/tablecheck"
	"brownout/internal/run"
)

// DiagnoseFunc is a function that diagnoses a run from its files. With blackbox it ignores the target's own metrics and
// traces.
type DiagnoseFunc func(fsys fs.FS, blackbox bool) (run.Diagnosis, error)

// These files in a run's directory hold the diagnoses, which are written before the plan is read. [FullDiagnosisFile]
// holds the diagnosis with all signals. [BlackBoxDiagnosisFile] holds the diagnosis without the store's own metrics and
// traces.
const (
	FullDiagnosisFile     = "diagnosis.json"
	BlackBoxDiagnosisFile = "diagnosis-blackbox.json"
)

// DiagnoseAndScore diagnoses recorded runs, and prints the scores of the diagnoses. With a nil diagnose it prints only
// the faults and the score of the comparison method, BARO.
func DiagnoseAndScore(out io.Writer, dirs []string, diagnose DiagnoseFunc) error {
	var allSignals, blackBox, baro Score
	var all []GroundTruth
	var errs []error
	for _, dir := range dirs {
		l, err := scoreRun(dir, diagnose, &allSignals, &blackBox, &baro)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", dir, err))
			continue
		}
		all = append(all, l)
	}
	PrintFaultIntensities(out, all)
	if diagnose != nil {
		allSignals.Print(out, "With all signals")
		blackBox.Print(out, "Black box: without the target's own metrics and traces")
	}
	baro.Print(out, "BARO, which is given the fault's time and always names a culprit")
	for _, s := range []struct {
		title string
		of    Score
	}{{"all signals", allSignals}, {"black box", blackBox}} {
		for _, w := range s.of.WrongAnswers {
			fmt.Fprintf(out, "\nwrong with %s: %s\n", s.title, w)
		}
	}
	return errors.Join(errs...)
}

// scoreRun diagnoses the run in dir and writes the diagnoses there. It adds the run to the scores for the diagnosis
// with all signals, the black-box diagnosis and BARO.
func scoreRun(dir string, diagnose DiagnoseFunc, allSignals, blackBox, baro *Score) (GroundTruth, error) {
	fsys := os.DirFS(dir)
	diagnoses := map[string]run.Diagnosis{}
	for _, name := range []string{FullDiagnosisFile, BlackBoxDiagnosisFile} {
		if diagnose == nil {
			break
		}
		d, err := diagnose(fsys, name == BlackBoxDiagnosisFile)
		if err != nil {
			return GroundTruth{}, err
		}
		b, err := json.MarshalIndent(d, "", "  ")
		if err != nil {
			return GroundTruth{}, err
		}
		if err := os.WriteFile(filepath.Join(dir, name), append(b, '\n'), 0o644); err != nil {
			return GroundTruth{}, err
		}
		diagnoses[name] = d
	}
	l, err := ReadGroundTruth(fsys, dir) // read the ground truth only after the diagnoses are written
	if err != nil {
		return l, err
	}
	if diagnose != nil {
		allSignals.Add(l, diagnoses[FullDiagnosisFile])
		blackBox.Add(l, diagnoses[BlackBoxDiagnosisFile])
	}
	r, err := NewBARO(fsys)
	if err != nil {
		return l, err
	}
	injected := l // BARO needs a fault's start time, so it is not scored on other causes
	injected.Cause = nil
	baro.Add(injected, r.Diagnosis(l))
	return l, errors.Join(tablecheck.Check(diagnoses[FullDiagnosisFile]), tablecheck.Check(diagnoses[BlackBoxDiagnosisFile]))
}
