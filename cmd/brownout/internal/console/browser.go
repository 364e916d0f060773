package console

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

// OpenInBrowser opens a file with $BROWSER, or with the desktop's default program.
func OpenInBrowser(file string) error {
	if os.Geteuid() == 0 && os.Getenv("SUDO_USER") != "" {
		return errors.New("a browser should not run as root; repeat this without sudo")
	}
	path, err := filepath.Abs(file)
	if err != nil {
		return err
	}
	desktop := map[string]string{"darwin": "open", "windows": "rundll32 url.dll,FileProtocolHandler"}[runtime.GOOS]
	command := cmp.Or(strings.TrimSpace(os.Getenv("BROWSER")), desktop, "xdg-open")
	argv := strings.Fields(command)
	if IsFile(command) { // the command is a single path, which may contain spaces
		argv = []string{command}
	}
	cmd := exec.Command(argv[0], append(argv[1:], path)...)
	if cmd.Start() != nil {
		return fmt.Errorf("cannot start %s; set BROWSER to your browser", argv[0])
	}
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()
	select {
	case err := <-done:
		if err != nil {
			return fmt.Errorf("%s could not open it; set BROWSER to your browser", argv[0])
		}
	case <-time.After(2 * time.Second): // a launcher exits immediately, but a browser runs until its window closes
	}
	return nil
}
