package inspect

import (
	_ "embed"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/host"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/analysis/diagnose"
	"brownout/internal/run"
	"brownout/internal/runner"
)

// diagnoseOptions holds the flags for diagnosing a running cluster or process.
type diagnoseOptions struct {
	output         string
	blackbox, once bool
	statements     bool
	duration       time.Duration
}

// defaultObservationTime is the default value of --for with --pid and --cgroup.
const defaultObservationTime = 10 * time.Second

func NewDiagnoseCommand() *cobra.Command {
	var (
		opt           diagnoseOptions
		live          bool
		cluster       string
		pids, cgroups []string
	)
	cmd := &cobra.Command{
		Use:   "diagnose [RUN | --pid N... | --cgroup PATH...]",
		Short: "Find the cause of a slowdown, with the node and the evidence",
		Long: `Find what slowed the clients of a run: the cause, the node and its role, the
onset, the evidence, and the causes that were ruled out.

The diagnosis uses only what an operator could see: kernel and node metrics, and
client latency. It never reads the scenario or the injected faults.

--live diagnoses a cluster that "brownout up" started, and prints a line (with
-o json, an object) whenever the diagnosis changes, until Ctrl-C. Client impact
is measured with brownout's own probe requests, and compared with the fault-free
periods since the cluster started.

--pid and --cgroup diagnose any server, container or systemd unit on this host,
without a baseline. They are read-only: brownout sends no request and changes
nothing. Root sees everything; other users are told what is missing. Ctrl-C ends
the observation early and prints the diagnosis.

--statements also names the SQL statement that is slow in a PostgreSQL server.
It reads the running statements from the server's memory, and removes their
literals and comments. Without the flag, brownout reads no statement.`,
		Example: `  brownout diagnose latest
  brownout diagnose latest --blackbox -o json
  sudo brownout diagnose --live
  sudo brownout diagnose --pid $(pidof etcd)
  sudo brownout diagnose --cgroup postgresql@15-main.service --statements
  sudo brownout diagnose --cgroup system.slice/redis.service --for 5s -o json`,
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("pid") || cmd.Flags().Changed("cgroup") {
				return nil
			}
			return usage.WithHint(cobra.MaximumNArgs(1))(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("pid") || cmd.Flags().Changed("cgroup") {
				if live || opt.once || cmd.Flags().Changed("cluster") {
					return &console.UsageError{Err: errors.New("--pid and --cgroup need no cluster: " +
						"remove --live, --once and -c")}
				}
				if !cmd.Flags().Changed("for") {
					opt.duration = defaultObservationTime
				}
				if opt.duration < time.Second {
					return &console.UsageError{Err: fmt.Errorf("--for %v: want 1s or more, such as 10s", opt.duration)}
				}
				numbers, paths, err := parseProcessArgs(pids, cgroups, args)
				if err != nil {
					return &console.UsageError{Err: err}
				}
				return diagnoseProcesses(cmd.Context(), numbers, paths, opt)
			}
			if opt.statements {
				return &console.UsageError{Err: errors.New("--statements needs --pid or --cgroup; " +
					"for a run, record the statements with brownout run --statements")}
			}
			if live {
				if len(args) > 0 {
					return &console.UsageError{Err: errors.New("--live diagnoses a running cluster: remove " +
						"RUN, or name the cluster with -c")}
				}
				if opt.duration < 0 || (opt.duration == 0 && cmd.Flags().Changed("for")) {
					return &console.UsageError{Err: fmt.Errorf("--for %v: want a positive duration, such as 10s",
						opt.duration)}
				}
				return diagnoseLive(cmd.Context(), cluster, opt)
			}
			for _, name := range []string{"once", "for", "cluster"} {
				if cmd.Flags().Changed(name) {
					return &console.UsageError{Err: fmt.Errorf("--%s is for a running cluster: add --live", name)}
				}
			}
			o, err := console.NewOutput(opt.output)
			if err != nil {
				return err
			}
			dir, err := execute.FindRun(append(args, "latest")[0])
			if err != nil {
				return &console.UsageError{Err: err}
			}
			record, done, err := runner.OpenRunFiles(dir)
			if err != nil {
				return &console.UsageError{Err: fmt.Errorf("%s: %w", dir, err)}
			}
			defer done()
			d, err := diagnose.Run(record, diagnose.Options{BlackBox: opt.blackbox})
			if errors.Is(err, os.ErrNotExist) {
				err = errors.New("the run has no history, so client impact is unknown")
			}
			if err != nil {
				return &console.UsageError{Err: fmt.Errorf("%s: %w", dir, err)}
			}

			stored, _ := run.ReadResult(record) // a run that has no result yet can still be diagnosed
			if why := stored.Load.Tool.UnreliableLatency(); why != "" {
				d = run.UncheckedDiagnosis(why)
			}
			if o.JSON {
				return o.PrintJSON(d)
			}
			return o.PrintDiagnosis(d)
		},
	}
	f := cmd.Flags()
	host.AddClusterFlag(cmd, &cluster)
	f.StringVarP(&opt.output, "output", "o", "text", "output format: text or json")
	f.BoolVar(&opt.blackbox, "blackbox", false, "ignore the target's own metrics and traces")
	f.BoolVar(&live, "live", false, "diagnose a running cluster continuously (root)")
	f.BoolVar(&opt.once, "once", false, "with --live: exit after the first diagnosis")
	f.DurationVar(&opt.duration, "for", 0,
		"observation time (default: 10s with --pid or --cgroup, no limit with --live)")
	f.StringArrayVar(&pids, "pid", nil, "ids of running processes to diagnose, each with its threads and children")
	f.StringArrayVar(&cgroups, "cgroup", nil, "cgroups to diagnose: paths, systemd units or container ids")
	f.BoolVar(&opt.statements, "statements", false,
		"with --pid or --cgroup: sample PostgreSQL's SQL statements, without their literals")
	return cmd
}

// parseProcessArgs parses the comma-separated lists of --pid and --cgroup. Positional arguments extend those lists. If
// both flags are set, a numeric argument is a pid.
func parseProcessArgs(pidLists, cgroupLists, args []string) (pids []int, cgroups []string, err error) {
	for _, arg := range args {
		if len(cgroupLists) == 0 || (len(pidLists) > 0 && strings.Trim(arg, "0123456789,") == "") {
			pidLists = append(pidLists, arg)
		} else {
			cgroupLists = append(cgroupLists, arg)
		}
	}
	for _, list := range pidLists {
		words := strings.Fields(strings.ReplaceAll(list, ",", " "))
		if len(words) == 0 {
			return nil, nil, errors.New("--pid is empty: is the process running?")
		}
		for _, word := range words {
			pid, err := strconv.ParseInt(word, 10, 32)
			if err != nil || pid <= 0 {
				return nil, nil, fmt.Errorf("--pid %q: want a process id, such as --pid $(pidof etcd)", word)
			}
			pids = append(pids, int(pid))
		}
	}
	for _, list := range cgroupLists {
		// Do not split at the comma in cpu,cpuacct, which is a directory name in cgroup v1.
		for name := range strings.SplitSeq(strings.ReplaceAll(list, "cpu,cpuacct", "\x00"), ",") {
			if name == "" {
				return nil, nil, errors.New("--cgroup is empty: want a path, a systemd unit or a container id")
			}
			cgroups = append(cgroups, strings.ReplaceAll(name, "\x00", "cpu,cpuacct"))
		}
	}
	return pids, cgroups, nil
}
