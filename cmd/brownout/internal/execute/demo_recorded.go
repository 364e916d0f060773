package execute

import (
	"archive/zip"
	"bytes"
	"cmp"
	_ "embed"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/run"
	"brownout/internal/runner"
)

// recordedDemo is a zip archive of what a run of the demo recorded, without its result. "make record" renews it.
//
//go:embed demo.zip
var recordedDemo []byte

// showRecordedDemo implements "brownout demo --recorded".
func showRecordedDemo(cmd *cobra.Command, opt RunOptions) error {
	var liveFlags []string
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains([]string{"recorded", "out", "output", "details", "plain", "checker"}, f.Name) {
			liveFlags = append(liveFlags, f.Name)
		}
	})
	if err := RefuseFlags(cmd, "cannot change a recording: remove it, or remove --recorded", liveFlags...); err != nil {
		return err
	}

	o, err := opt.newSuiteOutput()
	if err != nil {
		return err
	}
	files, err := zip.NewReader(bytes.NewReader(recordedDemo), int64(len(recordedDemo)))
	if err != nil {
		return fmt.Errorf("open the recording: %w", err)
	}

	id := runner.NewID(DemoScenario + "-recorded")
	dir := cmp.Or(opt.OutDir, filepath.Join(run.StoreDir, id))
	res, err := runner.JudgeRecording(cmd.Context(), files, runner.Options{
		Dir:      dir,
		ID:       id,
		StoreDir: run.StoreDir,
		Engine:   opt.engine,
		Warn:     func(err error) { o.PrintError(err.Error()) },
	})
	if err != nil {
		return &console.UsageError{Err: err}
	}

	if err := o.PrintResult(res, dir); err != nil || res.ExitCode == 0 {
		return err
	}
	return &console.SilentError{Code: res.ExitCode}
}
