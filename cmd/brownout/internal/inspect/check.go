package inspect

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"brownout/checker"
	"brownout/checker/txn"
	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/analysis/historyformat"
	"brownout/internal/analysis/judge"
	"brownout/internal/campaign/suite"
	"brownout/internal/escape"
	"brownout/internal/history"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/runner"
)

type checkOptions struct {
	output        string
	judgeOptions  judge.Options
	format, model string
	initialValue  string
	isolation     string
	explainDir    string                // output directory for the diagrams of conflicts
	history       historyformat.Options // parsed from the flags format, model, init and isolation
	details       bool
	assumptions   []string
}

func NewCheckCommand() *cobra.Command {
	var opt checkOptions
	cmd := &cobra.Command{
		Use:   "check RUN|HISTORY...",
		Short: "Re-check recorded runs, or check histories from other tools",
		Long: `Recompute the verdict of recorded runs from their files, or check histories
from other tools. This needs no root and writes nothing into a run's directory.

RUN is "latest", "latest~1", a run id or a prefix of one, or a run directory.
A run that was killed is checked up to that point.

HISTORY is a file, "-" for stdin, or an output directory of Jepsen or of etcd's
robustness tests, in which every test is checked. A history is checked for
consistency only. A run's history.jsonl is refused if it has fewer operations
than the run recorded. A copy outside the run's directory has no such count, so
if its last lines are missing, reads may appear to return unwritten values.

` + historyformat.FormatsHelp + `

Exit codes for histories: 0 every check passed; 3 a violation; 4 undecided, or
nothing to check; 2 not a history, a damaged history or an unsupported workload.
With several files, the precedence is 2, 3, 4, 0.`,
		Example: `  brownout check latest
  brownout check store/latest/history.edn --explain conflicts
  brownout check history.edn --isolation snapshot-isolation
  brownout check - < history.jsonl`,
		Args: usage.WithHint(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			var err error
			if opt.history.Format, err = historyformat.ParseFormat(opt.format); err != nil {
				return &console.UsageError{Err: fmt.Errorf("--%w", err)}
			}
			if opt.history.Model, err = historyformat.ParseModel(opt.model); err != nil {
				return &console.UsageError{Err: fmt.Errorf("--%w", err)}
			}
			if opt.judgeOptions.Assume, err = judge.ParseAssumptions(opt.assumptions); err != nil {
				return &console.UsageError{Err: err}
			}
			if cmd.Flags().Changed("isolation") {
				if opt.history.Isolation, err = txn.ParseLevel(opt.isolation); err != nil {
					return &console.UsageError{Err: fmt.Errorf("--isolation %w", err)}
				}
			}
			if cmd.Flags().Changed("init") {
				opt.history.InitialValue = &opt.initialValue
			}
			return runCheck(cmd.Context(), args, opt)
		},
	}
	f := cmd.Flags()
	f.StringVarP(&opt.output, "output", "o", "text", "output format: text or json (the consistency object)")
	console.AddDetailsFlag(cmd, &opt.details)
	execute.AddCheckerFlag(cmd, &opt.judgeOptions.Engine)
	f.DurationVar(&opt.judgeOptions.Budget, "budget", 0,
		"time limit of the linearizability check of each run or history (default 2m)")
	f.StringVar(&opt.format, "format", "",
		"history format: brownout, edn, jepsen-json, jepsen-log, kv-log or etcd (default: detected)")
	f.StringVar(&opt.model, "model", "",
		"data model: kv, cas-register, append-list, mutex, list-append, bank, set, counter, "+
			"watch, lease, stream or queue (default: detected)")
	f.StringVar(&opt.isolation, "isolation", "",
		"isolation `level` of list-append transactions: read-uncommitted, read-committed, snapshot-isolation, "+
			"serializable (default) or strict-serializable")
	f.StringSliceVar(&opt.assumptions, "assume", nil,
		"`facts` that a history does not record: no-faults, consecutive-revisions, all-compactions, "+
			"negative-balances, unrecorded-reads, cas-mismatches")
	f.StringVar(&opt.explainDir, "explain", "",
		"output `directory` for each conflict's operations and diagrams; one subdirectory per input if "+
			"there are several")
	f.StringVar(&opt.initialValue, "init", "", "initial value of a cas-register (nil for none), or total of a bank")
	return cmd
}

// runCheck implements "brownout check". It checks each run or history in args, and continues after an input that cannot
// be read.
func runCheck(ctx context.Context, args []string, opt checkOptions) error {
	o, err := console.NewOutput(opt.output)
	if err != nil {
		return err
	}
	o.Term.Details = opt.details
	console.OnlyCheckingFiles.Store(true)
	checker.LimitMemory()
	var sources []historyformat.Source
	for _, arg := range args {
		sources = append(sources, expandHistorySources(arg, opt.history.Format)...)
	}
	var all []checkResult
	explainRoot := opt.explainDir
	for i, src := range sources {
		if explainRoot != "" && len(sources) > 1 { // each input gets its own subdirectory
			opt.explainDir = filepath.Join(explainRoot, fmt.Sprintf("%d-%s", i+1, filepath.Base(src.Path)))
		}
		// The overall verdict comes first, so the text of each input is held back until all inputs are checked.
		var report strings.Builder
		held := *o
		if !o.JSON {
			held.Out = &report
		}
		result, err := callInterruptibly(ctx, interruptGracePeriod,
			func() (checkResult, error) { return checkSource(ctx, &held, src, opt) })
		if cause := context.Cause(ctx); cause != nil {
			printCheckReports(o, all)
			return cause
		}
		if err != nil {
			o.PrintError(console.PlainErrorMessage(err))
			if i == len(sources)-1 {
				fmt.Fprintln(o.ErrOut, "See: brownout check --help")
			}
			result = checkResult{exitCode: console.ExitUsage}
		}
		result.name = src.Path
		if src.Path == "-" {
			result.name = "stdin"
		}
		result.report = report.String()
		all = append(all, result)
	}
	return concludeChecks(o, all)
}

// A checkResult is the outcome of checking one run or history.
type checkResult struct {
	name, reason   string
	exitCode       int    // exit code for this input alone
	report         string // the escaped text of the result; empty with -o json, or if the input cannot be read
	hasClosingLine bool   // whether report ends with the verdict
}

// printCheckReports prints the text of each input, with an empty line between two inputs.
func printCheckReports(o *console.Output, all []checkResult) {
	var reports []string
	for _, result := range all {
		if result.report != "" {
			reports = append(reports, result.report)
		}
	}
	fmt.Fprint(escape.RawWriter(o.Out), strings.Join(reports, "\n"))
}

// concludeChecks prints the overall verdict if there are several inputs, then the result of each input, and then the
// closing line. It returns a nonzero exit code as an error.
func concludeChecks(o *console.Output, all []checkResult) error {
	worst := all[0]
	for _, result := range all {
		if suite.WorstCode(worst.exitCode, result.exitCode) != worst.exitCode {
			worst = result
		}
	}
	verdict := "error"
	for _, v := range []run.Verdict{run.Pass, run.Fail, run.Violation, run.Inconclusive} {
		if v.ExitCode() == worst.exitCode {
			verdict = string(v)
		}
	}
	subject := fmt.Sprint(len(all), " inputs")
	reason := worst.name + ": " + cmp.Or(worst.reason, "cannot be read")
	if worst.exitCode == 0 {
		reason = "every check passed"
	}
	// TrackedStdout records write errors.
	switch {
	case len(all) == 1:
		printCheckReports(o, all)
		if worst.report != "" && !worst.hasClosingLine {
			_ = o.Term.PrintClosingLine(o.Out, verdict, filepath.Clean(worst.name), worst.exitCode)
		}
	case !o.JSON:
		_ = o.Term.PrintConclusion(o.Out, verdict, subject, worst.exitCode, reason)
		fmt.Fprintln(o.Out)
		printCheckReports(o, all)
		_ = o.Term.PrintClosingLine(o.Out, verdict, subject, worst.exitCode)
	case worst.exitCode == console.ExitUsage:
		_ = text.Terminal{Width: o.ErrOutWidth}.PrintConclusion(o.ErrOut, verdict, subject, worst.exitCode, reason)
	}
	if worst.exitCode != 0 {
		return &console.SilentError{Code: worst.exitCode}
	}
	return nil
}

// interruptGracePeriod is how long an interrupted check may take to return, so that it leaves no file half written.
const interruptGracePeriod = 300 * time.Millisecond

// callInterruptibly calls do and returns its result. Once ctx has ended, it waits for at most grace, because a check
// can compute for a long time without polling ctx, for example while it sorts ten million operations.
func callInterruptibly[T any](ctx context.Context, grace time.Duration, do func() (T, error)) (zero T, err error) {
	done := make(chan struct{})
	var result T
	var resultErr error
	go func() {
		defer close(done)
		result, resultErr = do()
	}()
	select {
	case <-done:
		return result, resultErr
	case <-ctx.Done():
	}
	select {
	case <-done:
		return result, resultErr
	case <-time.After(grace):
		return zero, context.Cause(ctx)
	}
}

// expandHistorySources returns the histories in arg if arg is another tool's output directory, and otherwise arg
// itself.
func expandHistorySources(arg string, format historyformat.Format) []historyformat.Source {
	found, err := historyformat.Find(arg, func(dir string) bool { return run.IsRunDir(run.FS(dir)) })
	if err != nil || len(found) == 0 || arg == "-" {
		return []historyformat.Source{{Path: arg, Err: err}}
	}
	for i, src := range found {
		if src.ClientFiles != nil && format != "" && format != historyformat.Etcd {
			found[i].Err = fmt.Errorf("%s is an etcd robustness report: remove --format %s", src.Path, format)
		}
	}
	return found
}

// checkSource checks one input. If the input is a report of etcd's robustness tests, it first joins the operations of
// all clients into one history.
func checkSource(
	ctx context.Context, o *console.Output, src historyformat.Source, opt checkOptions,
) (checkResult, error) {
	switch {
	case src.Err != nil:
		return checkResult{}, src.Err
	case src.ClientFiles == nil:
		return checkRunOrHistory(ctx, o, src.Path, opt)
	}
	r, locate, err := src.JoinClientFiles()
	if err != nil {
		return checkResult{}, err
	}
	opt.history.Format = historyformat.Etcd
	c, err := judge.CheckHistory(ctx, r, opt.history, opt.judgeOptions)
	if err != nil {
		return checkResult{}, withFilePosition(locate(err))
	}
	return concludeHistory(o, src.Path, c, opt)
}

// checkRunOrHistory checks one input: stdin if arg is "-", a history file, or a run.
func checkRunOrHistory(ctx context.Context, o *console.Output, arg string, opt checkOptions) (checkResult, error) {
	if arg == "-" {
		return checkHistory(ctx, o, os.Stdin, "stdin", opt)
	}
	if st, err := os.Stat(arg); err == nil && !st.IsDir() {
		f, err := os.Open(arg)
		if err != nil {
			return checkResult{}, err
		}
		defer f.Close()
		result, err := checkHistory(ctx, o, f, arg, opt)
		if err != nil && usage.IsYAML(arg) {
			err = fmt.Errorf("%s: this is a scenario; validate it with: %s", arg,
				usage.SuggestedCommand("run", arg, "--dry-run"))
		}
		return result, err
	}
	dir, err := execute.FindRun(arg)
	if st, statErr := os.Stat(arg); err != nil && statErr == nil && st.IsDir() {
		err = fmt.Errorf("%w; it also contains no Jepsen test (history.edn, jepsen.log) and no etcd report "+
			"(client-N/operations.json)", err)
	}
	if err != nil {
		return checkResult{}, err
	}
	if opt.isolation != "" {
		return checkResult{}, fmt.Errorf("%s is a run, whose scenario sets the level; check its history with: %s", arg,
			usage.SuggestedCommand("check", filepath.Join(dir, run.HistoryFile), "--isolation", opt.isolation))
	}
	if opt.history != (historyformat.Options{}) {
		return checkResult{}, fmt.Errorf("%s is a run: --format, --model and --init apply only to history files", arg)
	}
	if opt.assumptions != nil {
		return checkResult{}, fmt.Errorf("%s is a run: --assume applies only to history files", arg)
	}
	res, err := runner.Judge(ctx, dir, opt.judgeOptions)
	if err != nil {
		return checkResult{}, err
	}
	writeConflictDiagrams(o, opt, res.Consistency, res.Faults)
	result := checkResult{reason: res.Why, exitCode: res.ExitCode, hasClosingLine: true}
	if o.JSON {
		return result, o.PrintJSON(res.Consistency)
	}
	return result, o.PrintResult(res, dir)
}

// checkHistory checks the history in f and prints the result. path is the name of the file in messages.
func checkHistory(
	ctx context.Context, o *console.Output, f *os.File, path string, opt checkOptions,
) (checkResult, error) {
	r := newProgressReader(o, f, path)
	c, err := judge.CheckHistory(ctx, r, opt.history, opt.judgeOptions)
	r.close()
	if err == nil && filepath.Base(path) == run.HistoryFile {
		err = judge.CheckHistoryComplete(run.FS(filepath.Dir(path)), c.Ops)
	}
	if err != nil {
		return checkResult{}, withFilePosition(path, err)
	}
	return concludeHistory(o, path, c, opt)
}

// concludeHistory prints the result of checking a history, and returns its outcome.
func concludeHistory(o *console.Output, path string, c run.Consistency, opt checkOptions) (checkResult, error) {
	result := checkResult{reason: text.HistoryReason(c), exitCode: judge.ConsistencyVerdict(c).ExitCode()}
	c.File = path
	writeConflictDiagrams(o, opt, c, nil)
	if o.JSON {
		return result, o.PrintJSON(c)
	}
	err := o.Term.PrintHistoryCheck(o.Out, path, judge.ConsistencyVerdict(c), c)
	if err == nil && result.exitCode == 0 && c.Format == string(historyformat.Etcd) {
		_, err = fmt.Fprintln(o.Out, "      checked key by key; not checked: revisions, watches, atomicity across keys")
	}
	return result, err
}

// writeConflictDiagrams writes diagrams of the consistency violations if --explain is set. The history of a key on which
// the engines disagree is kept even without that flag. A failure to write does not change the verdict.
func writeConflictDiagrams(o *console.Output, opt checkOptions, c run.Consistency, faults []run.Fault) {
	dir := opt.explainDir
	enginesDisagree := len(c.Disagreements) > 0

	var err error
	if dir == "" && enginesDisagree {
		dir, err = os.MkdirTemp("", "brownout-")
	}
	if dir != "" {
		err = text.WriteViolationDiagrams(dir, c, faults)
	}

	if err != nil {
		o.PrintError("--explain: " + err.Error())
	} else if enginesDisagree {
		o.PrintError(c.Disagreements[0].Text + "; its history is in " + filepath.Join(dir, run.DisagreementFile(1)))
	}
}

// withFilePosition prefixes an error with the file name and, if known, the line number, as compilers do.
func withFilePosition(path string, err error) error {
	if l, ok := errors.AsType[*history.LineError](err); ok {
		return fmt.Errorf("%s:%d: %w", escape.SingleLine(path), l.Line, l.Err)
	}
	return fmt.Errorf("%s: %w", escape.SingleLine(path), err)
}

// A progressReader is a reader that shows on a terminal how much of a file has been read and checked.
type progressReader struct {
	r               io.Reader
	o               *console.Output
	name            string
	size, bytesRead int64
	startTime       time.Time
	mu              sync.Mutex
	stop            chan struct{}
	redrawWG        sync.WaitGroup
}

func newProgressReader(o *console.Output, f *os.File, name string) *progressReader {
	r := &progressReader{r: f, o: o, name: filepath.Base(name), startTime: time.Now(), stop: make(chan struct{})}
	if st, err := f.Stat(); err == nil {
		r.size = st.Size()
	}
	if o.CanRedraw {
		r.redrawWG.Go(r.redrawLoop)
	}
	return r
}

func (r *progressReader) Read(b []byte) (int, error) {
	n, err := r.r.Read(b)
	r.mu.Lock()
	r.bytesRead += int64(n)
	r.mu.Unlock()
	return n, err
}

// Size returns the size of the file in bytes, or 0 if it is not a regular file.
func (r *progressReader) Size() int64 { return r.size }

func (r *progressReader) redrawLoop() {
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-r.stop:
			r.o.Redraw("")
			return
		case <-tick.C:
		}
		r.mu.Lock()
		what := "checking"
		if r.bytesRead < r.size {
			what = fmt.Sprintf("reading %d%%", 100*r.bytesRead/r.size)
		}
		r.mu.Unlock()
		r.o.Redraw(fmt.Sprintf("%s: %s, %s", r.name, what, time.Since(r.startTime).Round(time.Second)))
	}
}

// close stops redrawing the progress line and erases it.
func (r *progressReader) close() {
	close(r.stop)
	r.redrawWG.Wait()
}
