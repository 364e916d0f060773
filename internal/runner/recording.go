package runner

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"brownout/internal/run"
	"brownout/internal/run/owner"
	"brownout/internal/undo/outputdir"
)

// JudgeRecording copies the files of a run that took place on another host to o.Dir, judges them and writes the reports.
// The copy gets the id o.ID, and its manifest marks it as a recording. It needs no privileges, and o needs no plan.
func JudgeRecording(ctx context.Context, files fs.FS, o Options) (run.Result, error) {
	if err := copyRecording(files, o); err != nil {
		outputdir.ForgetOutputDir(o.Dir)
		return run.Result{}, fmt.Errorf("copy the recording to %s: %w; choose another directory with --out", o.Dir, err)
	}

	a := &activeRun{Options: o}
	code, err := a.judge(ctx, false)
	a.result.ExitCode = code
	return a.result, errors.Join(err, outputdir.ChownOutputDir(o.Dir))
}

func copyRecording(files fs.FS, o Options) error {
	if entries, _ := os.ReadDir(o.Dir); len(entries) > 0 {
		return errors.New("it is not empty")
	}
	if err := owner.MkdirAll(o.Dir, 0o755); err != nil {
		return err
	}
	if err := outputdir.RegisterOutputDir(o.Dir, outputdir.Private); err != nil {
		return err
	}
	if err := os.CopyFS(o.Dir, files); err != nil {
		return err
	}

	manifest, err := run.ReadManifest(files)
	if err != nil {
		return err
	}
	manifest.Run = o.ID
	manifest.Recording = true
	return run.WriteDocument(filepath.Join(o.Dir, run.ManifestFile), manifest)
}
