package runner

import (
	"errors"
	"path/filepath"

	"brownout/internal/escape/secret"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// recordCrash saves the stack trace of a crashed brownout process. It also writes a fallback result, which remains if
// the run cannot be judged.
func (a *activeRun) recordCrash(stack string) error {
	stack = secret.Mask(stack)
	m, err := run.ReadManifest(run.FS(a.Dir))
	res := run.Result{Schema: run.ResultSchema, Run: a.ID, Scenario: m.Scenario, Number: m.Number, Seed: m.Seed}
	res.MarkCrashed(stack)
	text.SetReproduceCommand(&res, a.Dir)
	saved := run.WriteFile(filepath.Join(a.Dir, run.CrashFile), []byte(stack))
	return errors.Join(err, saved, run.WriteResult(a.Dir, res))
}
