package console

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

// AddDetailsFlag adds --details to a command that prints results.
func AddDetailsFlag(cmd *cobra.Command, details *bool) {
	cmd.Flags().BoolVarP(details, "details", "v", false,
		"print full output: latency per phase and operation, raw fault measurements, testbed health")
}

// PrintResult prints a run's result, beginning with its verdict, and the commands that show more detail. With -o json
// it prints the whole result.
func (o *Output) PrintResult(res run.Result, dir string) error {
	text.SetReproduceCommand(&res, dir) // the stored command may be relative to another directory
	if o.JSON {
		return o.PrintJSON(res)
	}
	if res.Reproduce != "" && text.CustomReproduceCommand(dir) == "" {
		res.Reproduce = SudoCommandLine(text.ReproduceArgs(dir)...)
	}
	term := o.Term.ForRun(dir)
	term.ReportLocation = filepath.Join(dir, htmlpage.FileName)
	if !IsFile(term.ReportLocation) {
		term.ReportLocation = "create it with: " + CommandLine("report", dir)
	}
	if IsFile(filepath.Join(dir, run.ResultFile)) {
		term.DetailsCommand = CommandLine("show", "--details", shortRunName(dir))
	}
	return term.PrintResult(o.Out, res)
}

// shortRunName returns the id of the run in dir if the run is in ./runs, and dir otherwise.
func shortRunName(dir string) string {
	if filepath.Dir(dir) == run.StoreDir {
		return filepath.Base(dir)
	}
	return dir
}

// PrintResultAfterProgress prints the result of a run that has just ended, set off from the progress lines by an empty
// line. It prints nothing with -o json, because [execute.newRunnerOptions] prints that form.
func (o *Output) PrintResultAfterProgress(res run.Result, dir string) {
	if !o.JSON {
		fmt.Fprintln(o.ErrOut)
		_ = o.PrintResult(res, dir) // TrackedStdout records write errors
	}
}

// IgnoreClosedPipe returns nil if err is EPIPE, and err otherwise. A parent process that has stopped reading the output
// may still want the exit code of the verdict.
func IgnoreClosedPipe(err error) error {
	if errors.Is(err, syscall.EPIPE) {
		return nil
	}
	return err
}

// CommandLine returns a brownout command for the user to copy. It uses the program name that the user invoked.
func CommandLine(args ...string) string {
	return text.QuoteCommand(append([]string{os.Args[0]}, args...)...)
}

// SudoCommandLine is like [CommandLine] for a command that needs root. It adds sudo unless the user is logged in as
// root.
func SudoCommandLine(args ...string) string {
	if os.Geteuid() == 0 && os.Getenv("SUDO_USER") == "" {
		return CommandLine(args...)
	}
	return "sudo " + CommandLine(args...)
}

func IsFile(name string) bool {
	st, err := os.Stat(name)
	return err == nil && !st.IsDir()
}

// ServeCommandLine returns the "brownout serve" command for the parent directory of the run in dir.
func ServeCommandLine(dir string) string {
	if parent := filepath.Dir(dir); parent != run.StoreDir {
		return CommandLine("serve", parent)
	}
	return CommandLine("serve")
}

// PrintDiagnosis prints the causes of slowdowns, with their evidence.
func (o *Output) PrintDiagnosis(d run.Diagnosis) error {
	return text.Terminal{}.Diagnosis(o.WrappedOut(), d)
}
