package runner

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"brownout/internal/escape"
	"brownout/internal/run"
	"brownout/internal/undo"
	"brownout/internal/undo/outputdir"
)

// abortedSubcommand is the subcommand with which [Abort] re-executes this program. Its arguments are run directories.
const abortedSubcommand = "_aborted"

// Abort ends this process immediately. As root, it re-executes the program to kill the nodes and to give their files to
// their recipient.
func Abort() {
	if dirs := outputdir.PendingOutputDirs(); dirs != nil {
		// If the exec fails, just exit.
		_ = syscall.Exec(SelfExePath, append([]string{os.Args[0], abortedSubcommand}, dirs...), os.Environ())
	}
	os.Exit(ExitInterrupted)
}

// abortedMain cleans up the runs in dirs after an abort, and gives their files to their recipient.
func abortedMain(dirs []string) int {
	for _, dir := range dirs {
		err := outputdir.RegisterOutputDir(dir, outputdir.Private)
		if _, err := fs.Stat(run.FS(dir), run.NodesDir); err != nil {
			outputdir.ForgetOutputDir(dir)
			continue // no node has started, or the path is not a run directory any more
		}
		if err == nil {
			err = undo.UnwindFile(filepath.Join(dir, run.CleanupFile), undo.Revert)
		}
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			err = outputdir.ChownOutputDir(dir)
		}
		if err != nil {
			fmt.Fprintln(escape.NewWriter(os.Stderr), "brownout: warning:", err)
		}
	}
	return ExitInterrupted
}
