package execute

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/runner"
	"brownout/scenarios"
)

// DemoScenario is the name of the built-in scenario that "brownout demo" runs.
const DemoScenario = "demo"

const DemoIntro = `This run starts a three-node Raft key-value store under constant load. Its
leader gets five faults in turn: link latency, a bandwidth limit, a CPU quota,
a slow disk and GC pauses. brownout verifies each fault and times the requests,
and porcupine checks that the store stayed linearizable.
`

func NewDemoCommand() *cobra.Command {
	var opt RunOptions
	var recorded bool
	cmd := &cobra.Command{
		Use:   "demo [FILE]",
		Short: "Run five faults on a Raft cluster, and check it with porcupine (root)",
		Long: `Run the built-in scenario demo: link latency, a bandwidth limit, a CPU quota, a
slow disk and GC pauses, in turn on the leader of a Raft cluster. It takes about
40 seconds, and leaves out a fault that this host cannot inject. A terminal
shows the live view during the run; --plain prints one line per event instead.

With FILE, the faults run on the store that the file describes. They replace
its timeline and its expectations.`,
		Example: "  sudo brownout demo\n  sudo brownout demo store.yaml\n  brownout demo --recorded\n  brownout demo --dry-run",
		Args:    usage.WithHint(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case recorded && len(args) > 0:
				return &console.UsageError{Err: errors.New("--recorded shows a run of kvserver, and takes no FILE")}
			case recorded:
				return showRecordedDemo(cmd, opt)
			case len(args) > 0:
				return runDemo(cmd.Context(), demoOfOwnStore(args[0]), opt)
			}
			return runDemo(cmd.Context(), demoOfKVServer(opt), opt)
		},
	}
	addRunFlags(cmd, &opt)
	cmd.Flags().BoolVar(&recorded, "recorded", false,
		"judge a stored run of the demo and write its report (any system, no root)")
	return cmd
}

// A demo is a store that gets the five faults, with the texts around its run.
type demo struct {
	scenario  string
	overrides []string // they precede the user's
	intro     string
	nextSteps string
}

func demoOfKVServer(opt RunOptions) demo {
	d := demo{scenario: DemoScenario, intro: DemoIntro}
	if len(opt.AllOverrides()) > 0 {
		d.intro += "Your flags change this scenario, so the run may differ.\n"
	}
	d.nextSteps = "\nTry next   " + console.CommandLine("init") + "    write your own scenario\n" +
		"           " + console.CommandLine("list") + "    list the built-in scenarios\n"
	return d
}

func demoOfOwnStore(file string) demo {
	return demo{
		scenario:  file,
		overrides: []string{"timeline=" + DemoScenario},
		intro: "The leader of your store gets five faults in turn: link latency, a bandwidth\n" +
			"limit, a CPU quota, a slow disk and GC pauses.\n",
	}
}

// runDemo implements "brownout demo". It prints an introduction before the run, keeps it above the live view, and
// suggests the next commands at the end.
func runDemo(ctx context.Context, d demo, opt RunOptions) error {
	o, err := opt.newSuiteOutput()
	if err != nil {
		return err
	}
	if opt.DryRun {
		opt.Overrides = slices.Concat(d.overrides, opt.Overrides)
		return runScenarios(ctx, []string{d.scenario}, opt)
	}

	if err := runner.RequireCluster(ctx); err != nil {
		return fmt.Errorf("%w\nOr see a recorded run, on any system:\n  %s", err,
			console.CommandLine("demo", "--recorded"))
	}
	hostSupports, err := NewFaultSupportCheck(ctx)
	if err != nil {
		return err
	}

	opt.caption = d.intro
	opt.epilogue = d.nextSteps
	leaveOut, note := leaveOutUnsupportedFaults(hostSupports)
	if note != "" {
		opt.caption += note + "\n"
		opt.epilogue = "\n" + note + "\n" + opt.epilogue
	}
	opt.Overrides = slices.Concat(d.overrides, leaveOut, opt.Overrides)

	fmt.Fprintln(o.WrappedErrOut(), opt.caption)
	return runScenarios(ctx, []string{d.scenario}, opt)
}

// demoFaultPattern matches a fault in the demo's YAML. It captures the whole entry, its name and its kind.
var demoFaultPattern = regexp.MustCompile(`- (\{name: ([\w-]+),.* (\w+\.\w+): .*\})`)

// leaveOutUnsupportedFaults returns the overrides that remove from the demo the faults that this host cannot inject, and
// a note that names them. The note also becomes the description in the report. It is "" if no fault is left out.
func leaveOutUnsupportedFaults(hostSupports func(kind string) bool) (overrides []string, note string) {
	source, _ := scenarios.Get(DemoScenario)

	var kept, leftOut []string
	for _, match := range demoFaultPattern.FindAllStringSubmatch(string(source), -1) {
		if entry, name, kind := match[1], match[2], match[3]; hostSupports(kind) {
			kept = append(kept, entry)
		} else {
			leftOut = append(leftOut, name+" ("+kind+")")
		}
	}
	if leftOut == nil {
		return nil, ""
	}

	note = "Left out, because this host lacks the mechanism: " + strings.Join(leftOut, ", ") +
		". brownout doctor has the remedy."
	return []string{"timeline.faults=[" + strings.Join(kept, ", ") + "]", "description=" + strconv.Quote(note)}, note
}
