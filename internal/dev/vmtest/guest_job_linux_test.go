package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/dev/needs"
)

const (
	jobCgroup = "/sys/fs/cgroup/system.slice/job.service"
	jobLimits = "CPUQuota=80%\nMemoryMax=1G\n"

	runInJob = "/home/sre/brownout run --no-stacks --out out job.yaml"
	// The shell stays the unit's main process, so systemd knows brownout only by its cgroup.
	startByScript = "ExecStart=sh -c '" + runInJob + "; true'\n"
	startDirectly = "ExecStart=" + runInJob + "\n"

	stopJob = "sudo systemctl stop job.service"
	killJob = "sudo systemctl kill --signal=KILL job.service"

	awaitNoProcesses = `timeout 20 sh -c 'while pgrep -x "brownout|exe" || pgrep -x redis-server; do sleep 0.1; done'`
)

func TestGuestRunBelongsToItsUnit(t *testing.T) {
	needs.Host(t, inGuest)
	for _, tt := range []struct {
		name, unit, end string
		parent          string // pattern of the cgroup that holds the run's
	}{
		{"stopped", startByScript, stopJob, "/sys/fs/cgroup"},
		{"killed", startByScript, killJob, "/sys/fs/cgroup"},
		{"limited-stopped", startByScript + jobLimits, stopJob, "/sys/fs/cgroup/bo-job.job.service.*"},
		{"limited-killed", startByScript + jobLimits, killJob, "/sys/fs/cgroup/bo-job.job.service.*"},
		{"undelegated", startDirectly + jobLimits, stopJob, "/sys/fs/cgroup/bo-job.job.service.*"},
		{"delegated", startDirectly + jobLimits + "Delegate=yes\n", stopJob, jobCgroup},
	} {
		t.Run(tt.name, func(t *testing.T) {
			g := newGuest(t)
			g.startJob(tt.unit)

			if nodes, _ := filepath.Glob(tt.parent + "/bo-*/n1"); len(nodes) != 1 {
				t.Errorf("the node is not below %s:\n%s", tt.parent, g.mustRun("find /sys/fs/cgroup -name n1"))
			}
			if strings.Contains(tt.unit, jobLimits) {
				limits := g.mustRun("cd " + tt.parent + "; cat cpu.max memory.max")
				if limits != "80000 100000\n1073741824\n" {
					t.Errorf("the run's limits are %q", limits)
				}
			}
			if strings.Contains(tt.unit, startByScript) {
				members := g.mustRun(`ps -o comm= -p "$(paste -sd, ` + jobCgroup + `/cgroup.procs)"`)
				if !slices.Contains(strings.Fields(members), "sh") {
					t.Errorf("the shell has left the unit, which has %q", members)
				}
			}

			ended := time.Now() // the machine has its own clock, so a busy host does not change this duration
			g.mustRun(tt.end + "; " + awaitNoProcesses)
			if took := time.Since(ended); took > 5*time.Second {
				t.Errorf("the run went on for %v", took)
			}
		})
	}
}

// startJob starts a unit with these settings, and waits for the load of its run.
func (g guest) startJob(settings string) {
	unit := "[Service]\nTimeoutStopSec=20\nWorkingDirectory=" + g.dir + "\n" + settings
	if err := os.WriteFile(filepath.Join(g.dir, "job.service"), []byte(unit), 0o644); err != nil {
		g.t.Fatal(err)
	}

	g.applyUntilCleanup(
		"sudo cp job.service /run/systemd/system; sudo systemctl daemon-reload; sudo systemctl start job.service",
		stopJob+"; sudo rm -r out /run/systemd/system/job.service; sudo systemctl reset-failed")
	g.mustRun("timeout 120 sh -c 'until grep -qs baseline out/events.jsonl; do sleep 0.5; done'")
}
