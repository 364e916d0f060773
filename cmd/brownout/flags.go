package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"brownout/checker"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// runOptions holds the flags of the commands that run scenarios.
type runOptions struct {
	// The flags of [addScenarioFlags].
	overrides []string
	target    string
	nodes     int
	seed      uint64
	keep      bool
	noStacks  bool
	timeLimit time.Duration
	dryRun    bool
	outDir    string
	output    string

	// Whether the user has set these flags, which their values alone do not show.
	nodesSet, seedSet, outputSet bool

	// The flags of [addSuiteFlags].
	repeat      int
	varySeed    bool
	failfast    bool
	onViolation string // "stop" or "continue"
	engine      checker.Engine
	statements  bool
	details     bool
	plainOutput bool

	caption  string // text to show above the live view
	epilogue string // text to print after the result of a run that completed
}

// omittedFlags has the shared flags that would have no effect in a command, by command and flag. Each has the reason
// that a user gets who tries it.
var omittedFlags = map[string]map[string]string{
	"learn": {
		"set": lessonIsFixed, "target": lessonIsFixed, "nodes": lessonIsFixed, "for": lessonIsFixed,
	},
	"whatif":    {"no-stacks": "it never samples stacks"},
	"profile":   {"no-stacks": "it never samples stacks"},
	"hunt":      {"keep": searchKeepsFailures},
	"crashtest": {"keep": searchKeepsFailures},
	"try": {
		"no-stacks": "it never samples stacks",
		"for":       "it ends by itself; --set target.start_timeout=TIME limits the wait for the nodes",
		"dry-run":   "run --dry-run validates a scenario",
	},
	"up": {
		"keep":      "the nodes run until you stop them",
		"no-stacks": "--measure=false turns off all sampling",
		"for":       "the nodes run until you stop them; --wait limits the wait for their start",
		"dry-run":   "run --dry-run validates a scenario",
	},
}

const (
	lessonIsFixed       = "a lesson explains one fixed scenario; to change that scenario, use run"
	searchKeepsFailures = "a search keeps the run of each finding, and deletes the runs that pass"
)

// flagHelp replaces the help of shared flags for one command, by the name of the flag.
type flagHelp map[string]string

// addScenarioFlags adds the flags that all commands that run scenarios share, except the command's [omittedFlags].
// opt.timeLimit is the default of --for.
func addScenarioFlags(cmd *cobra.Command, opt *runOptions, help flagHelp) {
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.StringArrayVar(&opt.overrides, "set", nil, "field override as `PATH=VALUE`, such as target.nodes=5; repeatable")
	f.StringVar(&opt.target, "target", "", "target kind; overrides target.kind")
	f.IntVar(&opt.nodes, "nodes", 0, "number of nodes; overrides target.nodes")
	f.Uint64Var(&opt.seed, "seed", 0, "random seed (default: the scenario's)")
	f.BoolVar(&opt.keep, "keep", false, "keep the nodes' data even if a run passes")
	f.BoolVar(&opt.noStacks, "no-stacks", false,
		"disable stack sampling and request tracing: less overhead, less diagnostic evidence")
	f.DurationVar(&opt.timeLimit, "for", opt.timeLimit,
		"time limit of the whole command; unfinished runs are inconclusive")
	f.BoolVarP(&opt.dryRun, "dry-run", "n", false,
		"print the plan and exit (no root): as text on a terminal or with -o text, else as JSON")
	f.StringVar(&opt.outDir, "out", "", "run directory (default: runs/ID)")
	f.StringVarP(&opt.output, "output", "o", "text", "output format: text or json")

	f.VisitAll(func(flag *pflag.Flag) {
		if omittedFlags[cmd.Name()][flag.Name] == "" {
			flag.Usage = cmp.Or(help[flag.Name], flag.Usage)
			cmd.Flags().AddFlag(flag)
		}
	})

	cmd.PreRunE = func(*cobra.Command, []string) error {
		opt.nodesSet = f.Changed("nodes")
		opt.seedSet = f.Changed("seed")
		opt.outputSet = f.Changed("output")
		if opt.timeLimit < 0 {
			return &usageError{fmt.Errorf("--for %v: want more than 0", opt.timeLimit)}
		}
		return nil
	}
}

// addSuiteFlags adds the flags of the commands that run scenarios as they are written, one after another.
func addSuiteFlags(cmd *cobra.Command, opt *runOptions) {
	f := cmd.Flags()
	f.IntVar(&opt.repeat, "repeat", 1, "number of runs per scenario")
	f.BoolVar(&opt.varySeed, "vary-seed", false, "with --repeat: increment the seed for each run")
	f.BoolVar(&opt.failfast, "failfast", false, "stop after the first failure or violation")
	f.StringVar(&opt.onViolation, "on-violation", "stop",
		"action on a violation detected during the run: stop or continue")
	f.BoolVar(&opt.statements, "statements", false,
		"sample PostgreSQL's SQL statements, without their literals, for the diagnosis")
	f.BoolVar(&opt.plainOutput, "plain", false, "print plain lines, without a live view or a status line")
	addDetailsFlag(cmd, &opt.details)
	addCheckerFlag(cmd, &opt.engine)

	f.Lookup("keep").Usage += "; if it does not, and on a terminal, keep the nodes running until Ctrl-C or brownout down"
}

func addCheckerFlag(cmd *cobra.Command, engine *checker.Engine) {
	const usage = "linearizability `engine`: porcupine or blocks alone, or both (default)"
	cmd.Flags().Func("checker", usage, func(name string) (err error) {
		*engine, err = checker.ParseEngine(name)
		return err
	})
}

// newSuiteOutput validates the flags of [addSuiteFlags], and returns the output that they select.
func (opt *runOptions) newSuiteOutput() (*output, error) {
	switch {
	case opt.repeat < 1:
		return nil, &usageError{fmt.Errorf("--repeat %d: want 1 or more", opt.repeat)}
	case opt.onViolation != "stop" && opt.onViolation != "continue":
		return nil, &usageError{fmt.Errorf("--on-violation %q: want stop or continue", opt.onViolation)}
	case opt.statements && opt.noStacks:
		return nil, &usageError{errors.New("--statements are sampled together with the stacks: remove --no-stacks")}
	}

	o, err := newOutput(opt.output)
	if err != nil {
		return nil, err
	}
	o.term.Details = opt.details
	o.canRedraw = o.canRedraw && !opt.plainOutput
	return o, nil
}

// allOverrides returns the overrides from --set, --target and --nodes, each in the form PATH=VALUE.
func (opt *runOptions) allOverrides() []string {
	set := slices.Clone(opt.overrides)
	if opt.target != "" {
		set = append(set, "target.kind="+opt.target)
	}
	if opt.nodesSet {
		set = append(set, fmt.Sprintf("target.nodes=%d", opt.nodes))
	}
	return set
}

// overridesWithSeed is like [runOptions.allOverrides], and includes --seed.
func (opt *runOptions) overridesWithSeed() []string {
	if opt.seedSet {
		return append(opt.allOverrides(), fmt.Sprint("seed=", opt.seed))
	}
	return opt.allOverrides()
}

var errTimeLimit = errors.New("the time limit for all runs expired")

// withTimeLimit returns a context that ends with [errTimeLimit] after the time of --for, unless that is 0.
func (opt *runOptions) withTimeLimit(ctx context.Context) (context.Context, context.CancelFunc) {
	if opt.timeLimit == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(ctx, opt.timeLimit, fmt.Errorf("%w (--for %v)", errTimeLimit, opt.timeLimit))
}

// refuseFlags returns a usage error if the user has set one of the named flags. why follows the flag in the message.
func refuseFlags(cmd *cobra.Command, why string, names ...string) error {
	if i := slices.IndexFunc(names, cmd.Flags().Changed); i >= 0 {
		return &usageError{fmt.Errorf("--%s %s", names[i], why)}
	}
	return nil
}
