package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	htmlpage "brownout/internal/report/html"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// addDetailsFlag adds --details to a command that prints results.
func addDetailsFlag(cmd *cobra.Command, details *bool) {
	cmd.Flags().BoolVarP(details, "details", "v", false,
		"print full output: latency per phase and operation, raw fault measurements, testbed health")
}

// printResult prints a run's result, beginning with its verdict, and the commands that show more detail. With -o json
// it prints the whole result.
func (o *output) printResult(res run.Result, dir string) error {
	text.SetReproduceCommand(&res, dir) // the stored command may be relative to another directory
	if o.json {
		return o.printJSON(res)
	}
	if res.Reproduce != "" && text.CustomReproduceCommand(dir) == "" {
		res.Reproduce = sudoCommandLine(text.ReproduceArgs(dir)...)
	}
	term := o.term.ForRun(dir)
	term.ReportLocation = filepath.Join(dir, htmlpage.FileName)
	if !isFile(term.ReportLocation) {
		term.ReportLocation = "create it with: " + commandLine("report", dir)
	}
	if isFile(filepath.Join(dir, run.ResultFile)) {
		term.DetailsCommand = commandLine("show", "--details", shortRunName(dir))
	}
	return term.PrintResult(o.out, res)
}

// shortRunName returns the id of the run in dir if the run is in ./runs, and dir otherwise.
func shortRunName(dir string) string {
	if filepath.Dir(dir) == run.StoreDir {
		return filepath.Base(dir)
	}
	return dir
}

// printResultAfterProgress prints the result of a run that has just ended, set off from the progress lines by an empty
// line. It prints nothing with -o json, because [newRunnerOptions] prints that form.
func (o *output) printResultAfterProgress(res run.Result, dir string) {
	if !o.json {
		fmt.Fprintln(o.errOut)
		_ = o.printResult(res, dir) // trackedStdout records write errors
	}
}

// ignoreClosedPipe returns nil if err is EPIPE, and err otherwise. A parent process that has stopped reading the output
// may still want the exit code of the verdict.
func ignoreClosedPipe(err error) error {
	if errors.Is(err, syscall.EPIPE) {
		return nil
	}
	return err
}

// commandLine returns a brownout command for the user to copy. It uses the program name that the user invoked.
func commandLine(args ...string) string {
	return text.QuoteCommand(append([]string{os.Args[0]}, args...)...)
}

// sudoCommandLine is like [commandLine] for a command that needs root. It adds sudo unless the user is logged in as
// root.
func sudoCommandLine(args ...string) string {
	if os.Geteuid() == 0 && os.Getenv("SUDO_USER") == "" {
		return commandLine(args...)
	}
	return "sudo " + commandLine(args...)
}

func isFile(name string) bool {
	st, err := os.Stat(name)
	return err == nil && !st.IsDir()
}

// serveCommandLine returns the "brownout serve" command for the parent directory of the run in dir.
func serveCommandLine(dir string) string {
	if parent := filepath.Dir(dir); parent != run.StoreDir {
		return commandLine("serve", parent)
	}
	return commandLine("serve")
}

// printDiagnosis prints the causes of slowdowns, with their evidence.
func (o *output) printDiagnosis(d run.Diagnosis) error {
	return text.Terminal{}.Diagnosis(o.wrappedOut(), d)
}
