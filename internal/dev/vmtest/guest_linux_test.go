package main

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// inGuest is the requirement of the tests that run inside the virtual machine, as its ordinary user. These tests may
// change the machine's settings freely.
var inGuest = needs.Need{Name: "vmtest", Check: func() string {
	if os.Getenv("BROWNOUT_VMTEST") == "" {
		return "runs in the virtual machine of make vmtest"
	}
	return ""
}}

// A guest runs shell commands as the virtual machine's user for one test. Its working directory is below the user's
// home, and holds a copy of testdata.
type guest struct {
	t   *testing.T
	dir string
}

// newGuest returns a guest with a new working directory. When the test ends, it checks that no resources were left
// behind on the machine.
func newGuest(t *testing.T) guest {
	g := guest{t, filepath.Join(os.Getenv("HOME"), "work", t.Name())}
	if err := os.CopyFS(g.dir, os.DirFS("testdata")); err != nil {
		t.Fatal(err)
	}
	before := g.mustRun(listResourcesCommand)
	t.Cleanup(func() {
		if diff := cmp.Diff(before, g.mustRun(listResourcesCommand)); diff != "" {
			t.Errorf("left behind (-before +after):\n%s", diff)
		}
		g.checkOwners()
	})
	return g
}

// listResourcesCommand prints the resources that a run could leave behind: cgroups other than systemd's, mounts,
// device-mapper and attached loop devices, links, AppArmor namespaces, temporary files, and the processes that have
// BROWNOUT_RUN set or another PID namespace. It first waits for udev, which may hold a device open for a moment after a
// run.
const listResourcesCommand = `sudo sh -c '
	udevadm settle
	find /sys/fs/cgroup -mindepth 1 -maxdepth 1 -type d ! -name "*.slice" ! -name "*.scope" ! -name "*.mount"
	find /sys/fs/cgroup -mindepth 2 -name "bo-*"
	cat /proc/1/mounts
	find /sys/block/dm-* /sys/block/loop*/loop /dev/mapper/bo-* -maxdepth 0 2>/dev/null
	ls -A /sys/class/net /sys/kernel/security/apparmor/policy/namespaces /tmp /var/tmp /dev/shm
	ps -e -o pidns= -o comm= | grep -v "^$(stat -L -c %i /proc/1/ns/pid) "
	grep -lsz ^BROWNOUT_RUN= /proc/[0-9]*/environ
	true'`

// run runs a shell command, and returns its standard output and exit code. Standard error goes to the test's log.
func (g guest) run(command string) (stdout string, code int) {
	g.t.Helper()
	var out bytes.Buffer
	cmd := exec.Command("sh", "-ec", command)
	cmd.Dir = g.dir
	cmd.Stdout = &out
	cmd.Stderr = g.t.Output()
	if strings.Contains(command, "~/brownout") { // brownout's verdict helps to explain a failure
		cmd.Stdout = io.MultiWriter(&out, cmd.Stderr)
	}
	if err := cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		g.t.Fatal(err)
	}
	return out.String(), cmd.ProcessState.ExitCode()
}

func (g guest) mustRun(command string) string {
	g.t.Helper()
	out, code := g.run(command)
	if code != 0 {
		g.t.Fatalf("%s: exit code %d", command, code)
	}
	return out
}

// applyUntilCleanup runs a command now, and another that reverts it when the test ends.
func (g guest) applyUntilCleanup(apply, revert string) {
	g.t.Helper()
	g.t.Cleanup(func() { g.mustRun(revert) })
	g.mustRun(apply)
}

// checkOwners checks that the user owns everything in the working directory.
func (g guest) checkOwners() {
	err := filepath.WalkDir(g.dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err == nil && int(info.Sys().(*syscall.Stat_t).Uid) != os.Getuid() {
			g.t.Errorf("%s belongs to user %d", path, info.Sys().(*syscall.Stat_t).Uid)
		}
		return err
	})
	if err != nil {
		g.t.Error(err)
	}
}

// readResult reads the result of the run in the directory "out".
func (g guest) readResult() run.Result {
	g.t.Helper()
	r, err := run.ReadResult(os.DirFS(filepath.Join(g.dir, "out")))
	if err != nil {
		g.t.Fatal(err)
	}
	return r
}

// mustPass runs a command that writes a run to the directory "out". The run must pass the consistency and durability
// checks, and must inject, verify and heal one fault with each of the named providers (injection mechanisms, such as
// netem).
func (g guest) mustPass(command string, providers ...string) {
	g.t.Helper()
	_, code := g.run(command)
	r := g.readResult()
	if code != 0 || r.Verdict != run.Pass {
		g.t.Errorf("exit code %d, verdict %s (%s): %s", code, r.Verdict, r.Reason, r.Why)
	}
	if r.Consistency.Verdict != "ok" || r.Durability.Verdict != "ok" || r.Durability.Acknowledged == 0 {
		g.t.Errorf("consistency is %s, durability of %d writes is %s",
			r.Consistency.Verdict, r.Durability.Acknowledged, r.Durability.Verdict)
	}
	var verified []string
	for _, f := range r.Faults {
		if f.Bit != run.EffectVerified || f.Healed != run.HealedYes || f.Overlap == 0 {
			g.t.Errorf("%s: verified %s, healed %s, %d operations: %s", f.Kind, f.Bit, f.Healed, f.Overlap, f.Why)
		}
		verified = append(verified, f.Provider)
	}
	if diff := cmp.Diff(providers, verified); diff != "" {
		g.t.Errorf("providers (-want +got):\n%s", diff)
	}
	if len(r.Cleanup.Residue) > 0 {
		g.t.Errorf("residue: %q", r.Cleanup.Residue)
	}
}

// runScenarioPrefix is the start of a command that runs a scenario. Sampling stacks is slow under emulation.
const runScenarioPrefix = "sudo ~/brownout run --no-stacks --out out "

// demoWithNetemCommand runs the demo in a systemd unit with a limit, so that its cgroups are not at the top.
const demoWithNetemCommand = "sudo systemd-run --scope --property MemoryMax=2G " +
	"~/brownout demo --no-stacks --out out " +
	"--set 'timeline.faults[0].net.delay.provider=netem' --set 'timeline.faults[1].net.rate.provider=netem'"

// inContainerPrefix is the start of a command that runs in a container.
const inContainerPrefix = "sudo sh container.sh "

// unloadModulesCommand unloads the kernel modules that brownout uses, so that the kernel has to load them on demand.
// Some modules are built in. The device nodes that trigger the loading disappear with their modules, so the command
// creates them again, as a boot does.
const unloadModulesCommand = `sudo sh -c '
	modprobe -qra dm_delay dm_flakey dm_mod loop fuse tun sch_netem tcp_diag udp_diag overlay veth bridge 2>/dev/null
	systemd-tmpfiles --create --boot /run/tmpfiles.d/static-nodes.conf
	! grep -E "^(dm_mod|loop|fuse|tun|sch_netem) " /proc/modules'`

func TestGuestScenarios(t *testing.T) {
	needs.Host(t, inGuest)
	for _, tt := range []struct {
		name, command string
		providers     []string
	}{
		{"readme", runScenarioPrefix + "readme.yaml", []string{"wire"}},
		{"netem", runScenarioPrefix + "netem.yaml", []string{"netem"}},
		{"demo", demoWithNetemCommand, []string{"netem", "netem", "cgroup2", "seccomp", "agent"}},
		{"cpu-quota", runScenarioPrefix + "cpu-quota.yaml", []string{"cgroup2"}},
		{"dm-delay", runScenarioPrefix + "dm-delay.yaml", []string{"dm-delay"}},
		{"exec", runScenarioPrefix + "exec.yaml", []string{"signal"}},
		{"compose", "sh images.sh; " + runScenarioPrefix + "compose.yaml", []string{"fuse"}},
		{"io-limit", "sudo ~/brownout run --out out io-limit.yaml", []string{"io.max"}},
		{"container", inContainerPrefix + "~/brownout run --no-stacks --out out container.yaml", []string{"fuse", "cgroup2"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			g := newGuest(t)
			g.mustRun(unloadModulesCommand)
			g.mustPass(tt.command, tt.providers...)
		})
	}
}

func TestGuestPlacementHoldsAndSparesOtherPrograms(t *testing.T) {
	needs.Host(t, inGuest)
	if runtime.NumCPU() < 2 {
		t.Skip("needs two CPUs")
	}

	for _, cpuset := range []string{"-cpuset", "+cpuset"} {
		t.Run(cpuset, func(t *testing.T) {
			g := newGuest(t)
			g.mustRun("echo " + cpuset + " | sudo tee /sys/fs/cgroup/cgroup.subtree_control")
			out := g.mustRun(`taskset -c 1 sleep 1000 >/dev/null 2>&1 &
				` + runScenarioPrefix + `affinity.yaml >&2 || true
				grep -h Cpus_allowed_list /proc/$!/status out/nodes/n1/stdout.log; kill $!`)
			if out != strings.Repeat("Cpus_allowed_list:\t1\n", 2) {
				t.Errorf("another program and the node should both be on CPU 1:\n%s", out)
			}
		})
	}
}
