package execute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"brownout/checker"
	"brownout/cmd/brownout/internal/console"
	"brownout/internal/campaign/shard"
)

// RunOptions holds the flags of the commands that run scenarios.
type RunOptions struct {
	// The flags of [AddScenarioFlags].
	Overrides []string
	Target    string
	Nodes     int
	Seed      uint64
	Keep      bool
	NoStacks  bool
	TimeLimit time.Duration
	DryRun    bool
	OutDir    string
	Output    string

	// Whether the user has set these flags, which their values alone do not show.
	NodesSet, SeedSet, outputSet bool

	// The flags of [addSuiteFlags].
	Repeat      int
	varySeed    bool
	failfast    bool
	onViolation string // "stop" or "continue"
	engine      checker.Engine
	statements  bool
	Details     bool
	plainOutput bool

	caption  string // text to show above the live view
	epilogue string // text to print after the result of a run that completed
}

// OmittedFlags has the shared flags that would have no effect in a command, by command and flag. Each has the reason
// that a user gets who tries it.
var OmittedFlags = map[string]map[string]string{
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

// FlagHelp replaces the help of shared flags for one command, by the name of the flag.
type FlagHelp map[string]string

// AddScenarioFlags adds the flags that all commands that run scenarios share, except the command's [OmittedFlags].
// opt.timeLimit is the default of --for.
func AddScenarioFlags(cmd *cobra.Command, opt *RunOptions, help FlagHelp) {
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.StringArrayVar(&opt.Overrides, "set", nil, "field override as `PATH=VALUE`, such as target.nodes=5; repeatable")
	f.StringVar(&opt.Target, "target", "", "target kind; overrides target.kind")
	f.IntVar(&opt.Nodes, "nodes", 0, "number of nodes; overrides target.nodes")
	f.Uint64Var(&opt.Seed, "seed", 0, "random seed (default: the scenario's)")
	f.BoolVar(&opt.Keep, "keep", false, "keep the nodes' data even if a run passes")
	f.BoolVar(&opt.NoStacks, "no-stacks", false,
		"disable stack sampling and request tracing: less overhead, less diagnostic evidence")
	f.DurationVar(&opt.TimeLimit, "for", opt.TimeLimit,
		"time limit of the whole command; unfinished runs are inconclusive")
	f.BoolVarP(&opt.DryRun, "dry-run", "n", false,
		"print the plan and exit (no root): as text on a terminal or with -o text, else as JSON")
	f.StringVar(&opt.OutDir, "out", "", "run directory (default: runs/ID)")
	f.StringVarP(&opt.Output, "output", "o", "text", "output format: text or json")

	f.VisitAll(func(flag *pflag.Flag) {
		if OmittedFlags[cmd.Name()][flag.Name] == "" {
			flag.Usage = cmp.Or(help[flag.Name], flag.Usage)
			cmd.Flags().AddFlag(flag)
		}
	})

	cmd.PreRunE = func(*cobra.Command, []string) error {
		opt.NodesSet = f.Changed("nodes")
		opt.SeedSet = f.Changed("seed")
		opt.outputSet = f.Changed("output")
		if opt.TimeLimit < 0 {
			return &console.UsageError{Err: fmt.Errorf("--for %v: want more than 0", opt.TimeLimit)}
		}
		return nil
	}
}

// addSuiteFlags adds the flags of the commands that run scenarios as they are written, one after another.
func addSuiteFlags(cmd *cobra.Command, opt *RunOptions) {
	f := cmd.Flags()
	f.IntVar(&opt.Repeat, "repeat", 1, "number of runs per scenario")
	f.BoolVar(&opt.varySeed, "vary-seed", false, "with --repeat: increment the seed for each run")
	f.BoolVar(&opt.failfast, "failfast", false, "stop after the first failure or violation")
	f.StringVar(&opt.onViolation, "on-violation", "stop",
		"action on a violation detected during the run: stop or continue")
	f.BoolVar(&opt.statements, "statements", false,
		"sample PostgreSQL's SQL statements, without their literals, for the diagnosis")
	f.BoolVar(&opt.plainOutput, "plain", false, "print plain lines, without a live view or a status line")
	console.AddDetailsFlag(cmd, &opt.Details)
	AddCheckerFlag(cmd, &opt.engine)

	f.Lookup("keep").Usage += "; if it does not, and on a terminal, keep the nodes running until Ctrl-C or brownout down"
}

func AddCheckerFlag(cmd *cobra.Command, engine *checker.Engine) {
	const usage = "linearizability `engine`: porcupine or blocks alone, or both (default)"
	cmd.Flags().Func("checker", usage, func(name string) (err error) {
		*engine, err = checker.ParseEngine(name)
		return err
	})
}

// newSuiteOutput validates the flags of [addSuiteFlags], and returns the output that they select.
func (opt *RunOptions) newSuiteOutput() (*console.Output, error) {
	switch {
	case opt.Repeat < 1:
		return nil, &console.UsageError{Err: fmt.Errorf("--repeat %d: want 1 or more", opt.Repeat)}
	case opt.onViolation != "stop" && opt.onViolation != "continue":
		return nil, &console.UsageError{Err: fmt.Errorf("--on-violation %q: want stop or continue", opt.onViolation)}
	case opt.statements && opt.NoStacks:
		return nil, &console.UsageError{Err: errors.New("--statements are sampled together with the " +
			"stacks: remove --no-stacks")}
	}

	o, err := console.NewOutput(opt.Output)
	if err != nil {
		return nil, err
	}
	o.Term.Details = opt.Details
	o.CanRedraw = o.CanRedraw && !opt.plainOutput
	return o, nil
}

// AllOverrides returns the overrides from --set, --target and --nodes, each in the form PATH=VALUE.
func (opt *RunOptions) AllOverrides() []string {
	set := slices.Clone(opt.Overrides)
	if opt.Target != "" {
		set = append(set, "target.kind="+opt.Target)
	}
	if opt.NodesSet {
		set = append(set, fmt.Sprintf("target.nodes=%d", opt.Nodes))
	}
	return set
}

// OverridesWithSeed is like [RunOptions.AllOverrides], and includes --seed.
func (opt *RunOptions) OverridesWithSeed() []string {
	if opt.SeedSet {
		return append(opt.AllOverrides(), fmt.Sprint("seed=", opt.Seed))
	}
	return opt.AllOverrides()
}

var ErrTimeLimit = errors.New("the time limit for all runs expired")

// WithTimeLimit returns a context that ends with [ErrTimeLimit] after the time of --for, unless that is 0.
func (opt *RunOptions) WithTimeLimit(ctx context.Context) (context.Context, context.CancelFunc) {
	if opt.TimeLimit == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(ctx, opt.TimeLimit, fmt.Errorf("%w (--for %v)", ErrTimeLimit, opt.TimeLimit))
}

// RefuseFlags returns a usage error if the user has set one of the named flags. why follows the flag in the message.
func RefuseFlags(cmd *cobra.Command, why string, names ...string) error {
	if i := slices.IndexFunc(names, cmd.Flags().Changed); i >= 0 {
		return &console.UsageError{Err: fmt.Errorf("--%s %s", names[i], why)}
	}
	return nil
}

// AddShardFlag adds the flag --shard, which selects the part of a command's work that this machine runs.
func AddShardFlag(cmd *cobra.Command, value *string) {
	cmd.Flags().StringVar(value, "shard", "",
		"shard to run, such as 2/4 (default: from the job scheduler's environment)")
}

// ResolveShard returns the part of the work that this machine runs. The --shard flag selects it or, by default, the job
// scheduler's environment does.
func ResolveShard(flag string) (shard.Shard, error) {
	s, err := shard.FromFlagOrEnv(flag, os.Getenv)
	if err != nil {
		return s, &console.UsageError{Err: err}
	}
	return s, nil
}
