package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
)

// slurmConf configures a Slurm cluster with two workers on this host. Its format argument is the directory for all of
// Slurm's files.
const slurmConf = `ClusterName=bo
SlurmctldHost=localhost(127.0.0.1)
SlurmctldPort=26817
SlurmUser=root
SlurmdUser=root
AuthType=auth/munge
AuthInfo=socket=%[1]s/munge.socket
StateSaveLocation=%[1]s/state
SlurmdSpoolDir=%[1]s/spool-%%n
SlurmctldPidFile=%[1]s/ctld.pid
SlurmdPidFile=%[1]s/%%n.pid
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
SelectType=select/cons_tres
ReturnToService=2
MpiDefault=none
NodeName=w1 NodeHostname=localhost NodeAddr=127.0.0.1 Port=26818 CPUs=2
NodeName=w2 NodeHostname=localhost NodeAddr=127.0.0.1 Port=26819 CPUs=2
PartitionName=all Nodes=w1,w2 Default=YES State=UP
`

const slurmSweepScenario = `version: 1
name: leader-disk
workload: {load: {rate: 200/s}}
timeline:
  warmup: 1s
  baseline: 3s
  faults:
    - {at: 0s, for: 3s, disk.delay: {on: leader, op: fsync, add: 1ms}}
  recovery: 1s
seed: 1
vary:
  timeline.faults[0].disk.delay.add: [3ms, 30ms]
until: p50(put) / baseline ±30%
repeats: 4
`

// The test runs "brownout sweep" as a job array on a real Slurm cluster, using docs/sweep/slurm.sh. Run it with "make
// slurmtest".
func TestExternalSlurmJobArrayRunsAParameterSweep(t *testing.T) {
	if os.Getenv("BROWNOUT_SLURM") == "" {
		t.Skip("takes a minute or two: make slurmtest")
	}
	programs := []string{"munged", "slurmctld", "slurmd", "sbatch", "squeue"}
	needs.Host(t, needs.Root, needs.Need{Name: "slurm", Check: func() string {
		for _, p := range programs {
			if _, err := exec.LookPath(p); err != nil {
				return err.Error() + "; Debian has it in munge, slurmctld, slurmd, slurm-client"
			}
		}
		return ""
	}})
	script, err := filepath.Abs("../../docs/sweep/slurm.sh")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	for _, d := range []string{"state", "bin", "job"} {
		if err := os.Mkdir(path(d), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range map[string]string{
		"slurm.conf": fmt.Sprintf(slurmConf, dir), "job/sweep.yaml": slurmSweepScenario,
		"munge.key": strings.Repeat("no secret: all is on loopback; ", 8),
	} {
		if err := os.WriteFile(path(name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	self, err := os.Executable()
	if err == nil {
		err = os.Symlink(self, path("bin/brownout"))
	}
	if err != nil {
		t.Fatal(err)
	}
	env := append(os.Environ(), "SLURM_CONF="+path("slurm.conf"), "PATH="+path("bin")+":"+os.Getenv("PATH"))
	program := func(name string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Dir, cmd.Env = path("job"), env
		return cmd
	}
	daemon := func(name string, args ...string) {
		t.Helper()
		cmd := program(name, args...)
		log := new(bytes.Buffer)
		cmd.Stdout, cmd.Stderr = log, log
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = cmd.Process.Signal(syscall.SIGTERM)
			if _ = cmd.Wait(); t.Failed() {
				t.Logf("%s:\n%s", name, log)
			}
		})
	}
	// awaitOutput repeats a command until it succeeds with an output that wanted accepts, and returns that output.
	awaitOutput := func(wanted func(string) bool, name string, args ...string) string {
		t.Helper()
		tick := time.NewTicker(500 * time.Millisecond)
		defer tick.Stop()
		for timeout := time.After(5 * time.Minute); ; {
			out, err := program(name, args...).CombinedOutput()
			if err == nil && wanted(string(out)) {
				return strings.TrimSpace(string(out))
			}
			select {
			case <-tick.C:
			case <-timeout:
				t.Fatalf("%s: %v\n%s", name, err, out)
			}
		}
	}
	daemon("munged", "--foreground", "--force", "--socket="+path("munge.socket"), "--key-file="+path("munge.key"),
		"--log-file="+path("munge.log"), "--pid-file="+path("munge.pid"), "--seed-file="+path("munge.seed"))
	daemon("slurmctld", "-D", "-f", path("slurm.conf"))
	daemon("slurmd", "-D", "-N", "w1", "-f", path("slurm.conf"))
	daemon("slurmd", "-D", "-N", "w2", "-f", path("slurm.conf"))
	awaitOutput(func(out string) bool { return strings.Contains(out, "w[1-2]") }, "sinfo", "-h", "-t", "idle")
	// Run one task of the job array at a time, because all tasks share this host.
	job := awaitOutput(func(string) bool { return true }, "sbatch", "--parsable", "--array=1-4%1", script, "sweep.yaml")
	awaitOutput(func(out string) bool { return out == "" }, "squeue", "-h", "-j", job)

	out, err := program("brownout", "merge", "results", "--out", "all").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "12 of 12 trials valid") {
		logs, _ := filepath.Glob(path("job/slurm-*.out"))
		for _, name := range logs {
			b, _ := os.ReadFile(name)
			t.Logf("%s:\n%s", filepath.Base(name), b)
		}
		t.Fatalf("merge: %v\n%s", err, out)
	}
	t.Logf("%s", out)
}
