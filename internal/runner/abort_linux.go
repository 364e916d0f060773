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
	"brownout/internal/run/owner"
	"brownout/internal/undo"
)

// abortedHelper is the role in which a process continues after [Abort]. Its arguments are run directories.
const abortedHelper = "_aborted"

// Abort ends this process at once. Under sudo, a successor kills the nodes and gives their files to the user.
func Abort() {
	if dirs := owner.Pending(); dirs != nil {
		_ = syscall.Exec(Self, append([]string{os.Args[0], abortedHelper}, dirs...), os.Environ()) // else just exit
	}
	os.Exit(ExitInterrupted)
}

func abortedMain(dirs []string) int {
	for _, dir := range dirs {
		err := owner.Adopt(dir)
		if _, err := fs.Stat(run.FS(dir), run.NodesDir); err != nil {
			continue // no node has started, or the path now names something else
		}
		if err == nil {
			err = undo.UnwindFile(filepath.Join(dir, run.CleanupFile), undo.Revert)
		}
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			err = owner.Release(dir)
		}
		if err != nil {
			fmt.Fprintln(escape.NewWriter(os.Stderr), "brownout: warning:", err)
		}
	}
	return ExitInterrupted
}
