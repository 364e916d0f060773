package outputdir

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// A process that is killed cannot give its directory away, so a helper process inherits that duty. It gets the open
// directory, because the path may refer to another one by then. Nothing is stored on the host.

// handoverEnvVar holds the directory's file descriptor, its recipient's user and group, and its [Privacy].
const handoverEnvVar = "BROWNOUT_OUTPUT_DIR"

const firstExtraFD = 3 // see [exec.Cmd.ExtraFiles]

// StartWithDir starts a command that can call [ChownInheritedDir] for dir, if dir was passed to [RegisterOutputDir].
func StartWithDir(cmd *exec.Cmd, dir string) error {
	path, _ := filepath.Abs(dir) // if Abs fails here, it also failed in RegisterOutputDir
	registered, ok := registeredOutputDirs.Load(path)
	if !ok {
		return cmd.Start()
	}

	d := registered.(*outputDir)
	opened, err := d.root.Open(".")
	if err != nil {
		return err
	}
	defer opened.Close()

	handover := fmt.Sprint(firstExtraFD+len(cmd.ExtraFiles), d.recipient.uid, d.recipient.gid, d.privacy)
	cmd.Env = append(cmd.Env, handoverEnvVar+"="+handover)
	cmd.ExtraFiles = append(cmd.ExtraFiles, opened)
	return cmd.Start()
}

// ChownInheritedDir is [ChownOutputDir] for the directory of [StartWithDir]. It does nothing if there is none.
func ChownInheritedDir() (err error) {
	handover := os.Getenv(handoverEnvVar)
	if handover == "" {
		return nil
	}

	var fd int
	var d outputDir
	if _, err := fmt.Sscan(handover, &fd, &d.recipient.uid, &d.recipient.gid, &d.privacy); err != nil {
		return fmt.Errorf("read %s: %w", handoverEnvVar, err)
	}
	if d.root, err = os.OpenRoot(fmt.Sprint("/proc/self/fd/", fd)); err != nil {
		return err
	}
	defer d.root.Close()

	return d.chown()
}
